package stripe_test

import (
	"bytes"
	"context"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// noWritableGroups is metadata whose leader makes no group writable until some time.
type noWritableGroups struct {
	fs.Maintenance
	until time.Time
}

func (m noWritableGroups) ClusterMap(ctx context.Context) (fs.ClusterMap, error) {
	c, err := m.Maintenance.ClusterMap(ctx)
	if time.Now().After(m.until) {
		return c, err
	}
	c.PGs = slices.Clone(c.PGs)
	for i := range c.PGs {
		c.PGs[i].Writable = false
	}
	return c, err
}

func (m noWritableGroups) ReportStatus(ctx context.Context, _ []fs.ServerStatus) (fs.ClusterMap, error) {
	return m.ClusterMap(ctx)
}

// TestSingleNodeWaitsForItsGroups is about an overloaded node, whose heartbeats come so late that
// it closes the groups of its own disks.
func TestSingleNodeWaitsForItsGroups(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		w := testcluster.New(t)
		late := client.NewStripes(noWritableGroups{w.Meta, time.Now().Add(2 * time.Minute)}, w.Servers, 1)
		if _, _, err := late.Write(t.Context(), 1, fs.Owner{}, bytes.Clone(content)); err != nil {
			t.Error(err)
		}
	})
}

func TestWriteWaitsForSlowDisksThatItNeeds(t *testing.T) {
	for name, patient := range map[string]bool{"on a single node": false, "in a cluster": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testkit.Simulate(t, func(t *testing.T) {
				w, hosts := startHosts(t, 2, meta.Options{})
				w.Client.Stripes().Patient.Store(patient)
				hosts[1].Disks[0].SetDelay(20 * time.Second)
				w.Must(w.Write("/new", content))

				hosts[1].Disks[0].SetDelay(0)
				hosts[0].Down.Store(true)
				w.Must(read(w, "/new"))
			})
		})
	}
}

// TestTooFewDisks checks that a write that fails for any reason but lack of space returns
// KindUnavailable, so that callers retry it.
func TestTooFewDisks(t *testing.T) {
	w := testcluster.New(t)
	data := make([]byte, 100_000)
	early := stripe.New(stripe.Config{
		Maintenance: noWritableGroups{w.Meta, time.Now().AddDate(1, 0, 0)},
		Servers:     w.Servers,
		Remote:      func() bool { return false },
	})
	if _, _, err := early.TryWrite(t.Context(), 1, fs.Owner{}, data); fs.KindOf(err) != fs.KindUnavailable {
		t.Errorf("healthy disks that the leader has not seen yet: %v", err)
	}
	for id := fs.ServerID(1); id < 3; id++ {
		w.Disks[id].SetFault(func(op chunks.Op, _ fs.ShardAddr) error {
			if op == chunks.OpPut {
				return fs.E("sync", fs.KindOther, "", syscall.EIO)
			}
			return nil
		})
	}
	if _, _, err := w.Stripes.Write(t.Context(), 2, fs.Owner{}, data); fs.KindOf(err) != fs.KindUnavailable {
		t.Errorf("two disks of three fail: %v", err)
	}
}

// TestStripeIDInUse checks that a write with a used ID is refused, that no disk is blamed, and that
// the existing stripe keeps its shards.
func TestStripeIDInUse(t *testing.T) {
	w := testcluster.New(t)
	_, id, err := w.Meta.Alloc(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	old := bytes.Repeat([]byte("old!"), 25_000)
	st, _, err := w.Stripes.Write(t.Context(), id, fs.Owner{Ino: 1}, bytes.Clone(old))
	if err != nil {
		t.Fatal(err)
	}
	refused := 0
	// a write succeeds if it picks a group that does not hold the ID
	for i := 0; refused < 20; i++ {
		_, _, err := w.Stripes.Write(t.Context(), id, fs.Owner{Ino: 2}, bytes.Repeat([]byte{byte(i), byte(i >> 8)}, 50_000))
		switch {
		case err != nil && fs.KindOf(err) == fs.KindOther:
			refused++
		case err != nil || i > 1000:
			t.Fatalf("write %d with a used ID: %v", i, err)
		}
	}
	got := make([]byte, len(old))
	e := fs.Extent{Len: int64(len(old)), PG: st.PG, Stripe: st.ID, StripeLen: st.Len}
	if err := w.Stripes.Read(t.Context(), &e, 0, got); err != nil || !bytes.Equal(got, old) {
		t.Errorf("the first stripe has changed: %v", err)
	}
	m, err := w.Meta.ClusterMap(t.Context())
	if err != nil || !slices.ContainsFunc(m.PGs,
		func(pg fs.PG) bool { return pg.Writable && int(pg.Scheme.Shards()) == len(m.Servers) }) {
		t.Errorf("after that: %+v, %v", m, err)
	}
}
