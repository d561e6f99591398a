package history

import (
	"context"
	"math"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Forgettable calls fn once for every file that has or had a path, or one below it, in the frozen
// state r: now, in a snapshot, in the trash, or before it was renamed. fn gets the file's number,
// and an inode of the present or the past that shows it. A folder counts as a file if history has
// former attributes of it. Symbolic links in the path are not followed.
func Forgettable(r kv.Reader, path string, fn func(file, shown fs.Ino) error) error {
	f := finder{r: r, seen: map[fs.Ino]bool{}, found: fn}
	snapshots, err := state.Snapshots(r)
	if err != nil {
		return err
	}
	for _, s := range append(snapshots, state.Hold{Root: fs.RootIno}) {
		if err := f.addPath(s.Root, path); err != nil {
			return err
		}
	}
	add := func(k state.Kept) error { return f.add(k.Ino) }
	if err := state.WalkTrash(r, path, f.addFolder, add); err != nil {
		return err
	}
	kept, err := state.KeptAt(r, path, math.MaxInt)
	for i := 0; i < len(kept) && err == nil; i++ {
		err = add(kept[i])
	}
	if err != nil {
		return err
	}
	return state.EachRenamedFrom(r, path, f.add)
}

// Forget purges the files that Forgettable finds, and returns how many they were.
func Forget(ctx context.Context, host Host, r kv.Reader, path string) (files int, err error) {
	var batch []fs.Op
	err = Forgettable(r, path, func(file, _ fs.Ino) (err error) {
		files++
		batch = append(batch, &fs.Purge{Ino: file})
		for len(batch) >= batchHolds && err == nil {
			batch, err = purge(ctx, host, batch)
		}
		return err
	})
	for len(batch) > 0 && err == nil {
		batch, err = purge(ctx, host, batch)
	}
	return files, err
}

type finder struct {
	r     kv.Reader
	seen  map[fs.Ino]bool
	found func(file, shown fs.Ino) error
}

// addPath adds what a path names below a root, if anything.
func (f *finder) addPath(root fs.Ino, path string) error {
	at := fs.Attr{Ino: root, Mode: fs.ModeDir}
	for _, name := range strings.FieldsFunc(path, func(c rune) bool { return c == '/' }) {
		var err error
		if at, err = state.Lookup(f.r, at.Ino, name); fs.KindOf(err) == fs.KindNotFound || fs.KindOf(err) == fs.KindNotDir {
			return nil
		} else if err != nil {
			return err
		}
	}
	return f.addTree(&at)
}

func (f *finder) addTree(a *fs.Attr) error {
	if !a.IsDir() {
		return f.add(a.Ino)
	}
	if err := f.addFolder(a.Ino); err != nil {
		return err
	}
	const page = 1024
	for after := ""; ; {
		list, err := state.Names(f.r, a.Ino, after, page)
		for i := 0; i < len(list) && err == nil; i++ {
			after, err = list[i].Name, f.addTree(&list[i].Attr)
		}
		if err != nil || len(list) < page {
			return err
		}
	}
}

// addFolder adds a folder of the present or the past, if there is anything to forget of it.
func (f *finder) addFolder(ino fs.Ino) error {
	has, err := state.HasFormerXattrs(f.r, ino)
	if !has || err != nil {
		return err
	}
	return f.add(ino)
}

// add adds a file of the present or the past.
func (f *finder) add(ino fs.Ino) error {
	p, err := state.GetProvenance(f.r, ino)
	if fs.KindOf(err) == fs.KindNotFound || err == nil && f.seen[p.Ino] { // purged already
		return nil
	}
	if err != nil {
		return err
	}
	f.seen[p.Ino] = true
	return f.found(p.Ino, ino)
}

// purge commits a batch, and returns those of its files that need another step.
func purge(ctx context.Context, host Host, batch []fs.Op) (left []fs.Op, err error) {
	res, err := host.Commit(ctx, &fs.Tx{Ops: batch})
	for i := range res.Ops {
		if res.Ops[i].ID != 0 {
			left = append(left, batch[i])
		}
	}
	return left, err
}
