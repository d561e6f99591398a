package userfs

import (
	"path"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// A scan goes by paths, so its budget may run out before it finds what a user has just deleted. The
// metadata then names the newest deletions. It does so for all users, so each is looked up as the
// scan would have found it.

// newestBudget is enough for all of fs.NewestXattr, if each file is in a folder of its own.
const newestBudget = 700 * requestCost

// addNewest examines the newest deletions below the folders of the trash that stand for top.
func (s *trashScan) addNewest(folders []Entry, top Entry) error {
	s.left = newestBudget
	for _, kept := range folders {
		value, err := s.Files.Meta().GetXattr(s.ctx, kept.Attr.Ino, fs.NewestXattr)
		if fs.KindOf(err) == fs.KindNoAttr || IsMissing(err) { // the leader may be of release 0.10.0
			continue
		}
		if err != nil {
			return err
		}

		first, err := s.listable(kept, top)
		examined := map[string]*comparison{kept.Path: first}
		for d := (fs.Decoder{B: value}); len(d.B) > 0 && d.Err == nil && err == nil && s.left > 0; {
			if p := Trash + d.String(); strings.HasPrefix(p, kept.Path+"/") && len(p) <= MaxPath {
				_, err = s.examinePath(p, examined)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// listable returns a comparison, or nil if the user may not list its folder of the trash.
func (s *trashScan) listable(kept, present Entry) (*comparison, error) {
	s.left -= 2 * requestCost
	if _, err := s.spec.Names(s.ctx, kept.Attr.Ino, "", 1); err != nil {
		return nil, unlessUnseen(err)
	}
	return s.newComparison(kept, present)
}

// examinePath examines an entry of the trash after the folders above it. It returns nil unless the
// scan would enter the entry. examined has the results so far.
func (s *trashScan) examinePath(p string, examined map[string]*comparison) (c *comparison, err error) {
	if known, ok := examined[p]; ok {
		return known, nil
	}
	defer func() { examined[p] = c }()
	dir, err := s.examinePath(path.Dir(p), examined)
	if dir == nil || err != nil {
		return nil, err
	}

	a, err := s.lookup(dir.kept.Attr.Ino, path.Base(p))
	if err != nil || !s.covers(p, a.IsDir()) {
		return nil, unlessUnseen(err)
	}
	now, err := s.examine(dir, Entry{p, a})
	if now == nil || err != nil {
		return nil, unlessUnseen(err)
	}
	return s.listable(Entry{p, a}, *now)
}

// unlessUnseen returns nil for an error that only keeps an entry out of a list.
func unlessUnseen(err error) error {
	if IsDenied(err) || IsMissing(err) {
		return nil
	}
	return err
}
