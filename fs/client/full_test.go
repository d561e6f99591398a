package client_test

import (
	"testing"
	"testing/synctest"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// TestFullDiskIsReportedOnce checks who gets the error for data that full disks have refused,
// before and after a close has reported it.
func TestFullDiskIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := testcluster.New(t)
		ctx := t.Context()
		for _, m := range w.Disks {
			m.SetCapacity(1)
		}
		writer := w.Create("f")
		open := func(flags client.OpenFlags) *client.Handle {
			t.Helper()
			h, _, err := w.Client.Open(ctx, testcluster.Root, writer.Ino(), flags)
			if err != nil {
				t.Fatal(err)
			}
			return h
		}
		fails := func(what string, err error) {
			t.Helper()
			if fs.KindOf(err) != fs.KindNoSpace {
				t.Errorf("%s: %v, want a lack of space", what, err)
			}
		}
		succeeds := func(what string, err error) {
			t.Helper()
			if err != nil {
				t.Errorf("%s: %v", what, err)
			}
		}
		reader, cowriter, data := open(client.Read), open(client.Write), make([]byte, 1<<20)

		succeeds("write", writer.WriteAt(ctx, data, 0, false))
		fails("fsync of the reader, before any close", reader.Fsync(ctx))
		fails("SyncAll, before any close", w.Client.SyncAll(ctx))
		fails("close", writer.Flush(ctx))
		later := open(client.Write)
		succeeds("fsync of the reader", reader.Fsync(ctx))
		succeeds("fsync of a later handle", later.Fsync(ctx))
		succeeds("close of a later handle", later.Flush(ctx))
		succeeds("SyncAll", w.Client.SyncAll(ctx))
		fails("fsync of the writer's duplicate", writer.Fsync(ctx))
		fails("close of another writer", cowriter.Flush(ctx))

		succeeds("write through a mapping", later.WriteAt(ctx, data, 0, false))
		for _, h := range []*client.Handle{writer, cowriter, later} {
			fails("release", h.Release(ctx))
		}
		fails("fsync of the reader, after a write that no close has reported", reader.Fsync(ctx))
		fails("SyncAll, after that write", w.Client.SyncAll(ctx))

		writer = open(client.Write)
		succeeds("write", writer.WriteAt(ctx, data, 0, false))
		fails("close", writer.Flush(ctx))
		fails("release", writer.Release(ctx))
		if free := w.Stripes.FreeBuffers(); free != client.DefaultBuffers {
			t.Errorf("the reader keeps %d bytes of refused data in memory", client.DefaultBuffers-free)
		}
		writer = open(client.Write)
		succeeds("a small write", writer.WriteAt(ctx, []byte("x"), 0, false))
		succeeds("its close", writer.Flush(ctx))
		if n, err := reader.ReadAt(ctx, data, 0); n != 1 || err != nil {
			t.Errorf("the file has %d bytes, %v; want 1", n, err)
		}
	})
}
