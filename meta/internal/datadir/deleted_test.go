package datadir

import (
	"errors"
	"os"
	"testing"
)

func TestEmptyLogIsNotDeleted(t *testing.T) {
	d := &Dir{path: t.TempDir()}
	err := errors.Join(os.WriteFile(d.Path("FORMAT"), nil, 0o600), os.WriteFile(d.Path("raft.db"), nil, 0o600),
		os.MkdirAll(d.Path("state/a"), 0o700), os.Mkdir(d.Path("wal"), 0o700))
	if err != nil {
		t.Fatal(err)
	}

	empty, used := func() bool { return true }, func() bool { return false }
	if d.Deleted(empty) || !d.Deleted(used) {
		t.Error("a log without files must count as deleted exactly if it has entries")
	}
	if err := os.Remove(d.Path("wal")); err != nil || !d.Deleted(empty) {
		t.Errorf("a missing log does not count as deleted: %v", err)
	}
}
