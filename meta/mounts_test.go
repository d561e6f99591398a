package meta

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

func TestAwaitCaches(t *testing.T) {
	const soon = fs.LeaseTTL / 4
	for _, c := range []struct {
		name    string
		prepare func(*testing.T, *Node)
		want    time.Duration
	}{
		{"no mount", func(*testing.T, *Node) {}, 0},
		{"a mount that has confirmed", func(t *testing.T, n *Node) { changeCachedName(t, n, 0) }, 0},
		{"a slow mount", func(t *testing.T, n *Node) { changeCachedName(t, n, soon) }, soon},
		{"a silent mount", func(t *testing.T, n *Node) { changeCachedName(t, n, time.Hour) }, fs.LeaseExpiry},
		{"a slow sole mount", func(t *testing.T, n *Node) { changeUnderSoleMount(t, n, soon) }, soon},
		{"a silent sole mount", func(t *testing.T, n *Node) { changeUnderSoleMount(t, n, time.Hour) }, fs.LeaseExpiry},
		{"a sole mount's slow kernel", func(t *testing.T, n *Node) {
			n.AwaitKernelWith(func(context.Context) { time.Sleep(soon) })
			changeUnderSoleMount(t, n, 0)
		}, soon},
		{"a mount of the previous leader", func(_ *testing.T, n *Node) {
			n.leases.Lead([]fs.SessionInfo{{ID: 99, Name: fs.SessionMount.Name("box:/mnt")}}, time.Now())
		}, fs.LeaseExpiry},
		{"another leader", func(_ *testing.T, n *Node) { n.resign(errors.New("deposed")) }, fs.LeaseExpiry},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := memory(t, Options{})
				c.prepare(t, n)
				began := time.Now()
				err := n.AwaitCaches(t.Context())
				waited := time.Since(began)
				if err != nil || waited != c.want {
					t.Errorf("it returned %v after %v, want nil after %v", err, waited, c.want)
				}
			})
		})
	}
}

// changeUnderSoleMount creates a file. A mount without leases takes some time to handle that
// change, and then reads the feed again.
func changeUnderSoleMount(t *testing.T, n *Node, delay time.Duration) {
	ctx := t.Context()
	mount := openSession(t, n, fs.SessionMount.Name("box:/mnt"))
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for at := uint64(0); ctx.Err() == nil; {
			changes, next, err := mount.Changes(ctx, at)
			if err != nil || len(changes) > 0 && fs.Sleep(ctx, delay-time.Microsecond) != nil {
				return
			}
			at = next
		}
	})
	synctest.Wait()

	writer := openSession(t, n, "writer")
	if _, err := writer.Propose(ctx, createTx(t, writer, fs.RootIno, "f"), fs.Committed); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
}

// changeCachedName begins to create a file whose absence a mount has cached. The mount confirms the
// invalidation after a delay.
func changeCachedName(t *testing.T, n *Node, delay time.Duration) {
	ctx := t.Context()
	mount := openSession(t, n, fs.SessionMount.Name("box:/mnt"))
	writer := openSession(t, n, "writer")
	tx := createTx(t, writer, fs.RootIno, "f")
	_, at, err := mount.Recalls(ctx, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = mount.Lookup(ctx, fs.RootIno, "f")
	if fs.KindOf(err) != fs.KindNotFound {
		t.Fatalf("the lookup returned %v", err)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		_, err := writer.Propose(ctx, tx, fs.Accepted)
		if err != nil {
			t.Error(err)
		}
	})
	running.Go(func() {
		_, next, err := mount.Recalls(ctx, at)
		if err == nil && fs.Sleep(ctx, delay) == nil {
			_, _, err = mount.Recalls(ctx, next) // confirms, and waits until the test ends
		}
		if err != nil && ctx.Err() == nil {
			t.Error(err)
		}
	})
	synctest.Wait()
}
