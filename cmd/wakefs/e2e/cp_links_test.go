package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// TestCopyOverHardLink repeats a copy after an editor has saved one of a file's two names. In the
// copy too, the other name must keep the former content.
func TestCopyOverHardLink(t *testing.T) {
	n := startNode(t)
	source, back := filepath.Join(n.dir, "source"), filepath.Join(n.dir, "back")
	kept, saved := filepath.Join(source, "kept"), filepath.Join(source, "saved")
	copyInAndOut := func(prepared ...error) {
		t.Helper()
		err := errors.Join(prepared...)
		if err != nil {
			t.Fatal(err)
		}
		n.ok("cp", "-rT", source, "wakefs:/copy")
		same(t, source, n.path("copy"))
		n.ok("cp", "-rT", "wakefs:/copy", back)
		same(t, source, back)
	}
	copyInAndOut(os.Mkdir(source, 0o755), os.WriteFile(kept, []byte("old"), 0o644), os.Link(kept, saved))
	copyInAndOut(os.Remove(saved), os.WriteFile(saved, []byte("saved anew"), 0o644))
}
