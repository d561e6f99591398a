package e2e

import (
	"path/filepath"
	"testing"
)

// TestAttachExample runs the manual's program that uses the files without a mount, and the program
// that was recorded with the newest release. The mount judges what the first program wrote.
func TestAttachExample(t *testing.T) {
	n := startNode(t)
	if out := produce(t, ".", "go", "run", "../../../fs/node/example", n.data); out != "hello\n" {
		t.Errorf("the example prints %q", out)
	}
	n.expect("greeting", "hello\n")

	// The overlay makes the recorded program a file of this module.
	recorded, err := filepath.Abs("testdata/released/" + newestRelease + "/program.go.txt")
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(filepath.Dir(recorded), "program.go")
	saveFiles(t, n.dir, map[string]string{
		"overlay.json": canonical(map[string]any{"Replace": map[string]string{program: recorded}}),
	})
	n.write("greeting", "from the mount\n")
	out := produce(t, ".", "go", "run", "-overlay", filepath.Join(n.dir, "overlay.json"), program, n.data, t.TempDir())
	if out != "0 functions, from the mount\n" {
		t.Errorf("the release's program prints %q", out)
	}
}
