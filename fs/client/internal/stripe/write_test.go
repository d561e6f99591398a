package stripe_test

import (
	"bytes"
	"context"
	"slices"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/client/internal/testcluster"
)

// noWritableGroups is metadata whose leader has not yet made any group writable.
type noWritableGroups struct{ fs.Maintenance }

func (m noWritableGroups) ClusterMap(ctx context.Context) (fs.ClusterMap, error) {
	c, err := m.Maintenance.ClusterMap(ctx)
	c.PGs = slices.Clone(c.PGs)
	for i := range c.PGs {
		c.PGs[i].Writable = false
	}
	return c, err
}

func (m noWritableGroups) ReportStatus(ctx context.Context, _ []fs.ServerStatus) (fs.ClusterMap, error) {
	return m.ClusterMap(ctx)
}

// TestTooFewDisks checks that a write that fails for any reason but lack of space returns
// KindUnavailable, so that callers retry it.
func TestTooFewDisks(t *testing.T) {
	w := testcluster.New(t)
	data := make([]byte, 100_000)
	early := client.NewStripes(noWritableGroups{w.Meta}, w.Servers, 1)
	if _, _, err := early.Write(t.Context(), 1, fs.Owner{}, data); fs.KindOf(err) != fs.KindUnavailable {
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
