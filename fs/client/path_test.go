package client_test

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// TestPaths resolves paths with symbolic links.
func TestPaths(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	d, err := w.Client.MkdirAll(ctx, testcluster.Root, "/a/b/c", 0o755)
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Client.WriteFile(ctx, testcluster.Root, "/a/b/c/file", []byte("x"), 0o644); err != nil {
		t.Fatal(err)
	}
	link := func(dir fs.Ino, name, target string) {
		t.Helper()
		if _, err := w.Client.Make(ctx, testcluster.Root,
			&fs.Create{Parent: dir, Name: name, Mode: fs.ModeSymlink | 0o777, Target: target}); err != nil {
			t.Fatal(err)
		}
	}
	link(fs.RootIno, "abs", "/a/b")
	link(d.Ino, "up", "../..")
	link(d.Ino, "loop", "loop")
	file, err := w.Client.Resolve(ctx, "/a/b/c/file", true)
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]any{
		"/abs/c/file":           file.Ino,
		"/a/b/c/up/b/c/file":    file.Ino,
		"//a/./b/../b//c/file":  file.Ino,
		"/../a/b/c/file":        file.Ino,
		"/a/b/c/file/x":         fs.KindNotDir,
		"/a/b/c/none":           fs.KindNotFound,
		"/a/b/c/loop":           fs.KindLoop,
		"relative":              fs.KindInvalid,
		"/abs/c/up/../none/../": fs.KindNotFound,
	} {
		a, err := w.Client.Resolve(ctx, path, true)
		switch want := want.(type) {
		case fs.Ino:
			if err != nil || a.Ino != want {
				t.Errorf("%s: inode %d, %v; want %d", path, a.Ino, err, want)
			}
		case fs.Kind:
			if fs.KindOf(err) != want {
				t.Errorf("%s: %v, want %v", path, err, want)
			}
		}
	}
}
