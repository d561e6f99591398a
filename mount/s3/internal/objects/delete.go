package objects

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// Delete removes an object if it exists, and the folders that were there only for it. A folder that
// is not empty stays until it is.
func (s *Store) Delete(ctx context.Context, ref *Ref, cond Conditions) error {
	var p *place
	res, err := s.change(ctx, func(from fs.ObjectReader) (tx *fs.Tx, err error) {
		if p, err = locate(ctx, from, ref, nil, false); err != nil || !p.exists() {
			return nil, err
		}
		if tx, err = p.newTx(cond); err != nil {
			return nil, err
		}
		tx.Pre = append(tx.Pre, p.entry(len(p.names)))
		if ino := p.last().Attr.Ino; p.folder {
			tx.Ops = []fs.Op{&fs.Imply{Dir: ino, Implied: true}, &fs.Prune{Dir: ino}}
		} else {
			tx.Ops = []fs.Op{&fs.Unlink{Parent: p.parent().Attr.Ino, Name: p.name()}}
		}
		return tx, nil
	})
	if err != nil || len(res.Ops) == 0 {
		return err
	}
	return s.prune(context.WithoutCancel(ctx), &ref.Cred, p.names[:len(p.names)-1])
}

// prune removes the implied folders at the end of a path that are empty. Of deletes that race, the
// last one finds its folder so. Each folder has a Tx of its own, as with rmdir, so that an undo can
// bring it back without the file that happened to be the last in it.
func (s *Store) prune(ctx context.Context, cred *fs.Cred, names []string) error {
	for ; len(names) > 1; names = names[:len(names)-1] {
		w, err := walk(ctx, s.o.Writer, &fs.WalkRequest{Cred: *cred, Names: names})
		if err != nil {
			return err
		}
		dir := &w.Steps[len(w.Steps)-1]
		// If another delete has removed it, that one sees to the rest.
		if len(w.Steps) <= len(names) || !dir.Attr.Implied || !dir.Empty {
			return nil
		}
		res, err := s.propose(ctx, &fs.Tx{Cred: *cred, Check: true, Ops: []fs.Op{&fs.Prune{Dir: dir.Attr.Ino}}})
		if err != nil || res.Ops[0].Attr.Ino == 0 {
			return unlessGone(err)
		}
	}
	return nil
}
