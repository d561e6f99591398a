package client_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// quotaCase is a cluster whose root directory is limited to 100 KiB.
type quotaCase struct{ *testcluster.Cluster }

func newQuotaCase(t *testing.T) quotaCase {
	w := quotaCase{testcluster.New(t)}
	_, err := w.Meta.Propose(t.Context(), &fs.Tx{Ops: []fs.Op{&fs.SetHistory{Mode: fs.HistoryOff}}}, fs.Committed)
	w.fits("history", err)
	w.limit(100)
	return w
}

func (w quotaCase) limit(kib int64) {
	w.fits("quota", w.Node.SetQuota(w.T.Context(), fs.SetQuota{Dir: fs.RootIno, MaxBytes: kib << 10}))
}

func (w quotaCase) write(h *client.Handle, offKiB, kib int64) error {
	return h.WriteAt(w.T.Context(), make([]byte, kib<<10), offKiB<<10, false)
}

func (w quotaCase) fits(what string, err error) {
	w.T.Helper()
	if err != nil {
		w.T.Fatalf("%s: %v", what, err)
	}
}

func (w quotaCase) exceeds(what string, err error) {
	w.T.Helper()
	if fs.KindOf(err) != fs.KindQuota {
		w.T.Fatalf("%s: %v, want an exceeded quota", what, err)
	}
}

// TestQuotaFailsTheWrite checks that one client's writes are refused at the exact limit, and that
// all that it has accepted is stored.
func TestQuotaFailsTheWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, ctx := newQuotaCase(t), t.Context()
		a, b := w.Create("a"), w.Create("b")
		w.fits("write", w.write(a, 0, 60))
		w.Clock.Add(2e9) // a new estimate must count what is buffered
		w.exceeds("beside another file's buffer", w.write(b, 0, 41))
		w.fits("after a hole", w.write(b, 1000, 30))
		w.fits("partly an overwrite, up to the limit", w.write(a, 20, 50))
		w.exceeds("one more byte", a.WriteAt(ctx, []byte{1}, 0, true))
		w.exceeds("into the hole", w.write(b, 999, 2))
		w.exceeds("fallocate", b.Allocate(ctx, 0, 0, 1))
		w.fits("an overwrite in a full quota", w.write(a, 0, 70))
		w.fits("close", a.Flush(ctx))
		w.fits("close", b.Flush(ctx))
		if list, err := w.Client.Quotas(ctx, a.Ino()); err != nil || len(list) != 1 || list[0].Bytes != 100<<10 {
			t.Fatalf("%+v, %v", list, err)
		}

		w.limit(110)
		w.fits("right after the quota was raised", w.write(a, 70, 10))
		_, err := w.Client.Unlink(ctx, testcluster.Root, fs.RootIno, "b", false)
		w.fits("unlink", err)
		w.fits("right after a deletion", w.write(a, 80, 30))
		w.fits("to a deleted file", w.write(b, 0, 200))
		w.fits("close", a.Flush(ctx))
	})
}

// TestQuotaFailsTheClose has another client use the room that an estimate counted on.
func TestQuotaFailsTheClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, ctx := newQuotaCase(t), t.Context()
		late := w.Create("late")
		w.fits("write", w.write(late, 0, 60))
		first, _, err := w.NewClient().Create(ctx, testcluster.Root, fs.RootIno, "first", 0o644, 0, client.Write)
		w.fits("create", err)
		w.fits("write", w.write(first, 0, 60))
		w.fits("close", first.Flush(ctx))

		w.exceeds("fsync", late.Fsync(ctx))
		w.exceeds("the next write", w.write(late, 60, 1))
		w.exceeds("close", late.Flush(ctx))
		w.fits("SyncAll, after the close has reported it", w.Client.SyncAll(ctx))
		w.limit(200)
		w.fits("close of a duplicate, once there is room", late.Flush(ctx))
		if a, err := w.Meta.GetAttr(ctx, late.Ino()); err != nil || a.Size != 60<<10 {
			t.Fatalf("%+v, %v", a, err)
		}
	})
}

// noXattrs fails the test if it is asked for an extended attribute.
type noXattrs struct {
	fs.Meta
	t *testing.T
}

func (m noXattrs) GetXattr(_ context.Context, _ fs.Ino, name string) ([]byte, error) {
	m.t.Errorf("the client asked for %s", name)
	return nil, fs.KindNoAttr
}

func TestNoQuotaCostsNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := quotaCase{testcluster.New(t)}
		w.Meta = noXattrs{w.Meta, t}
		w.Client = w.NewClient()
		h := w.Create("f")
		w.fits("write", w.write(h, 0, 1))
		w.fits("close", h.Flush(t.Context()))
	})
}

// TestQuotaStopsOnlyItsOwnWriters fills the write buffers with data that a quota then refuses.
func TestQuotaStopsOnlyItsOwnWriters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, ctx := newQuotaCase(t), t.Context()
		w.limit(0)
		w.Stripes.LimitBuffers(client.MinBuffers)
		dir, err := w.Client.Make(ctx, testcluster.Root, &fs.Create{Parent: fs.RootIno, Name: "dir", Mode: fs.ModeDir})
		w.fits("mkdir", err)
		refused, _, err := w.Client.Create(ctx, testcluster.Root, dir.Ino, "refused", 0o644, 0, client.Write)
		w.fits("create", err)
		w.fits("write", w.write(refused, 0, client.MinBuffers>>10))
		w.fits("quota", w.Node.SetQuota(ctx, fs.SetQuota{Dir: dir.Ino, MaxBytes: 1}))

		other := w.Create("other")
		w.fits("a write outside the quota", w.write(other, 0, 1024))
		w.fits("its close", other.Flush(ctx))
		w.fits("no quota", w.Node.SetQuota(ctx, fs.SetQuota{Dir: dir.Ino}))
		w.exceeds("the close of the file whose writes were dropped", refused.Flush(ctx))
	})
}
