package meta

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// TestEraseEndsCut stalls a Cut as a slow link would. Its tables have the data of deleted files.
func TestEraseEndsCut(t *testing.T) {
	dir := t.TempDir()
	n := openTest(t, dir, nil)
	defer closeNode(t, n)
	makeFiles(t, n, "one")
	term, err := n.Term()
	if err != nil {
		t.Fatal(err)
	}
	begun, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		ended <- term.WithCut(t.Context(), func(ctx context.Context, _ *Cut) error {
			close(begun)
			<-ctx.Done()
			return ctx.Err()
		})
	}()
	select {
	case <-begun:
	case err := <-ended:
		t.Fatal(err)
	}
	advance := func() error { return term.Commit(t.Context(), &fs.Alloc{Inos: 1}) }
	if err := n.EraseReplica(t.Context(), n.Position(), advance); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(dir, cutDir)); !os.IsNotExist(err) {
		t.Fatalf("the cut outlasts the erasure: %v", err)
	}
	if err := <-ended; err == nil {
		t.Error("the cut has ended without an error")
	}
}
