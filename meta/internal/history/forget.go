package history

import (
	"context"
	"math"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
	"github.com/wakefs/wakefs/meta/state"
)

// Forget purges every file that has a path or one below it in the frozen state r: now, in a
// snapshot or in the trash. It returns how many files that were. Symbolic links in the path are not
// followed.
func Forget(ctx context.Context, host Host, r kv.Reader, path string) (int, error) {
	f := forgetter{ctx: ctx, host: host, r: r, seen: map[fs.Ino]bool{}}
	snapshots, err := state.Snapshots(r)
	if err != nil {
		return 0, err
	}
	for _, s := range append(snapshots, state.Hold{Root: fs.RootIno}) {
		if err := f.addPath(s.Root, path); err != nil {
			return 0, err
		}
	}
	add := func(k state.Kept) error { return f.add(k.Ino) }
	if err := state.EachKeptBelow(r, path, add); err != nil {
		return 0, err
	}
	kept, err := state.KeptAt(r, path, math.MaxInt)
	for i := 0; i < len(kept) && err == nil; i++ {
		err = add(kept[i])
	}
	for len(f.batch) > 0 && err == nil {
		err = f.purge()
	}
	return len(f.seen), err
}

type forgetter struct {
	ctx   context.Context
	host  Host
	r     kv.Reader
	seen  map[fs.Ino]bool
	batch []fs.Op
}

// addPath adds what a path names below a root, if anything.
func (f *forgetter) addPath(root fs.Ino, path string) error {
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

func (f *forgetter) addTree(a *fs.Attr) error {
	if !a.IsDir() {
		return f.add(a.Ino)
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

// add adds a file of the present or the past.
func (f *forgetter) add(ino fs.Ino) error {
	p, err := state.GetProvenance(f.r, ino)
	if fs.KindOf(err) == fs.KindNotFound || err == nil && f.seen[p.Ino] { // purged already
		return nil
	}
	if err != nil {
		return err
	}
	f.seen[p.Ino], f.batch = true, append(f.batch, &fs.Purge{Ino: p.Ino})
	for len(f.batch) >= batchHolds && err == nil {
		err = f.purge()
	}
	return err
}

// purge commits the batch, and leaves in it the files that need another step.
func (f *forgetter) purge() error {
	res, err := f.host.Commit(f.ctx, &fs.Tx{Ops: f.batch})
	if err != nil {
		return err
	}
	var left []fs.Op
	for i := range res.Ops {
		if res.Ops[i].ID != 0 {
			left = append(left, f.batch[i])
		}
	}
	f.batch = left
	return nil
}
