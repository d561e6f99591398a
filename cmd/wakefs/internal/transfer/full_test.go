package transfer_test

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/transfer"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// TestCopyReportsFullDiskOnce checks that SyncAll does not repeat the error with which a write of a
// copy has failed. The reader keeps the file's state in memory, as a write-back in progress does.
func TestCopyReportsFullDiskOnce(t *testing.T) {
	source := filepath.Join(t.TempDir(), "film")
	if err := os.WriteFile(source, make([]byte, 64<<20), 0o644); err != nil {
		t.Fatal(err)
	}

	synctest.Test(t, func(t *testing.T) {
		w := testcluster.New(t)
		ctx := t.Context()
		w.Stripes.LimitBuffers(32 << 20) // so that a write fails, and not the close
		for _, m := range w.Disks {
			m.SetCapacity(1)
		}

		old := w.Create("film")
		if _, _, err := w.Client.Open(ctx, testcluster.Root, old.Ino(), client.Read); err != nil {
			t.Fatal(err)
		}
		if err := old.Release(ctx); err != nil {
			t.Fatal(err)
		}

		var failures []error
		c := transfer.Copy{Client: w.Client, Failed: func(_ string, err error) { failures = append(failures, err) }}
		if err := c.Put(ctx, source, fs.RootIno, "film"); err != nil {
			t.Fatal(err)
		}
		if len(failures) != 1 || fs.KindOf(failures[0]) != fs.KindNoSpace {
			t.Errorf("the copy reports %v, want one lack of space", failures)
		}
		if err := w.Client.SyncAll(ctx); err != nil {
			t.Errorf("SyncAll repeats the error: %v", err)
		}
	})
}
