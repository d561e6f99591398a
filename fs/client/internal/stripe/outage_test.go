package stripe_test

import (
	"bytes"
	"context"
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/meta/testcluster"
)

var content = bytes.Repeat([]byte("0123456789"), 10_000)

// startHosts starts hosts with one disk each, and writes the file /old.
func startHosts(t *testing.T, n int, o meta.Options) (w *testcluster.Hosts, hosts []*testcluster.Host) {
	w = testcluster.NewHosts(t, o)
	for range n {
		hosts = append(hosts, w.Join(1))
	}
	time.Sleep(20 * time.Second)
	w.Must(w.Write("/old", content))
	return w, hosts
}

func read(w *testcluster.Hosts, name string) error {
	got, err := w.Read(name)
	if err == nil && !bytes.Equal(got, content) {
		return errors.New(name + " has changed")
	}
	return err
}

func degraded(w *testcluster.Hosts) uint64 {
	st, err := w.Meta.Status(w.T.Context())
	w.Must(err)
	return st.Degraded
}

// TestOneOfTwoHostsIsDown checks that writes go on with one copy, also when the host has been down
// for long, and that the second copy is made on its return.
func TestOneOfTwoHostsIsDown(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		w, hosts := startHosts(t, 2, meta.Options{ServerAway: 30 * time.Second})
		hosts[1].Down.Store(true)
		began := time.Now()
		w.Must(w.Write("/a", content))
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("the first write took %v", took)
		}
		time.Sleep(time.Minute)
		w.Must(w.Write("/b", content))
		if n := degraded(w); n != 2 {
			t.Errorf("%d stripes are degraded, want 2", n)
		}
		hosts[1].Down.Store(false)
		time.Sleep(7 * time.Second)
		w.Must(w.Write("/c", content))
		if n := degraded(w); n != 0 {
			t.Errorf("%d stripes are degraded after the return", n)
		}
		hosts[0].Down.Store(true)
		w.Must(errors.Join(read(w, "/a"), read(w, "/b"), read(w, "/c")))
	})
}

func TestSilentBucketDoesNotProlongOutage(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		w, hosts := startHosts(t, 2, meta.Options{})
		asked := false
		w.Client.Stripes().Fetch = func(ctx context.Context, _ fs.StripeID, _ int, dst []byte) error {
			asked = true
			err := fs.Sleep(ctx, time.Minute)
			clear(dst)
			return errors.Join(fs.KindUnavailable, err)
		}
		for _, h := range hosts {
			h.Down.Store(true)
			time.AfterFunc(10*time.Second, func() { h.Down.Store(false) })
		}
		began := time.Now()
		w.Must(read(w, "/old"))
		if took := time.Since(began); !asked || took > 20*time.Second {
			t.Errorf("the read took %v; it has asked the bucket: %v", took, asked)
		}
	})
}

// TestOutageIsWaitedOut checks that reads and writes wait for as long as hosts are down.
func TestOutageIsWaitedOut(t *testing.T) {
	write := func(w *testcluster.Hosts) error { return w.Write("/new", content) }
	for name, c := range map[string]struct {
		hosts, down int
		wait        bool
		do          func(*testcluster.Hosts) error
	}{
		"a write for two of three": {3, 2, false, write},
		"a write for both":         {2, 2, false, write},
		"a write for the second":   {2, 1, true, write},
		"a read":                   {3, 2, false, func(w *testcluster.Hosts) error { return read(w, "/old") }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testkit.Simulate(t, func(t *testing.T) {
				w, hosts := startHosts(t, c.hosts, meta.Options{WaitForNodes: c.wait, ServerAway: 30 * time.Second})
				for _, h := range hosts[:c.down] {
					h.Down.Store(true)
				}
				done := make(chan error, 1)
				go func() { done <- c.do(w) }()
				select {
				case err := <-done:
					t.Fatalf("it ended during the outage: %v", err)
				case <-time.After(2 * time.Minute):
				}
				hosts[0].Down.Store(false)
				select {
				case err := <-done:
					w.Must(err)
				case <-time.After(5 * time.Second):
					t.Error("it still waits after a host has returned")
				}
			})
		})
	}
}

// TestFaultsAreNotWaitedOut checks that errors are returned if no host's return could help.
func TestFaultsAreNotWaitedOut(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		w, hosts := startHosts(t, 3, meta.Options{})
		fails := func(what string, want fs.Kind, do func() error) {
			t.Helper()
			done := make(chan error, 1)
			go func() { done <- do() }()
			select {
			case err := <-done:
				if fs.KindOf(err) != want {
					t.Errorf("%s: %v, want %v", what, err, want)
				}
			case <-time.After(2 * time.Minute):
				t.Fatalf("%s: it waits", what)
			}
		}
		write := func() error {
			_, id, err := w.Meta.Alloc(t.Context())
			if err == nil {
				_, _, err = w.Client.Stripes().Write(t.Context(), id, fs.Owner{}, bytes.Clone(content))
			}
			return err
		}
		for _, h := range hosts[:2] {
			h.Disks[0].Fail(syscall.EIO)
		}
		fails("a read from failed disks", fs.KindUnavailable, func() error { return read(w, "/old") })
		fails("a write to failed disks", fs.KindUnavailable, write)
		hosts[2].Down.Store(true)
		fails("a write to failed disks and a host that is down", fs.KindUnavailable, write)

		for _, h := range hosts[:2] {
			h.Disks[0].Fail(nil)
			h.Disks[0].SetCapacity(1)
		}
		time.Sleep(5 * time.Second)
		fails("a write to full disks and a host that is down", fs.KindNoSpace, write)

		hosts[2].Down.Store(false)
		for _, h := range hosts[:2] {
			h.Down.Store(true)
			w.Change(h, func(s *fs.ServerInfo) { s.Lost = true })
		}
		fails("a read of lost data", fs.KindCorrupt, func() error { return read(w, "/old") })
	})
}
