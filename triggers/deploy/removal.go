package deploy

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/layout"
	"github.com/wakefs/wakefs/triggers/script"
)

// Removal returns the operations that remove the files of the function whose script is at main. If
// it has a folder of its own, these are all of its files, and the folders that they leave empty.
// Otherwise its declared files stay, since the scripts beside it may use them too.
func Removal(ctx context.Context, c *client.Client, main string) ([]fs.Op, error) {
	dir, err := c.Resolve(ctx, path.Dir(main), true)
	if err != nil {
		return nil, err
	}
	tree := newScriptTree(ctx, c, []file{{path: path.Dir(main), attr: dir}})
	if _, err := tree.ReadDir("."); err != nil {
		return nil, err
	}
	base := strings.TrimSuffix(path.Base(main), ".go")
	open := layout.Open
	if IsMain(main) {
		open = layout.OpenFolder
	}
	f, err := open(tree, base+".go")
	if err != nil {
		return nil, err
	}
	doomed := append(f.Paths, base+".lock")
	if !IsMain(main) {
		namesakes := []string{base + ".go", script.ParamsFile(base), f.BuildPath()}
		doomed = slices.DeleteFunc(f.Paths, func(p string) bool { return !slices.Contains(namesakes, p) })
	}
	ops, empty, err := tree.unlink(".", doomed)
	if err != nil || !empty || !IsMain(main) {
		return ops, err
	}
	above, err := c.Resolve(ctx, path.Dir(path.Dir(main)), true)
	return append(ops, &fs.Unlink{Parent: above.Ino, Name: base, Dir: true}), err
}

// unlink returns the operations that remove the doomed files in and below dir, and the subfolders
// that this leaves empty. It reports whether dir is then empty too.
func (t *scriptTree) unlink(dir string, doomed []string) (ops []fs.Op, empty bool, err error) {
	entries, err := t.ReadDir(dir)
	if err != nil {
		return nil, false, err
	}
	left := len(entries)
	for _, e := range entries {
		p := path.Join(dir, e.Name())
		remove := e.Type().IsRegular() && slices.Contains(doomed, p)
		if e.IsDir() && slices.ContainsFunc(doomed, func(d string) bool { return strings.HasPrefix(d, p+"/") }) {
			var below []fs.Op
			if below, remove, err = t.unlink(p, doomed); err != nil {
				return nil, false, err
			}
			ops = append(ops, below...)
		}
		if remove {
			ops = append(ops, &fs.Unlink{Parent: t.files[dir].attr.Ino, Name: e.Name(), Dir: e.IsDir()})
			left--
		}
	}
	return ops, left == 0, nil
}
