package userfs

import (
	"context"
	"path"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// A Budget limits the work of a search. Its unit is the reading of one name. It is no time, so that
// the same search has the same result on a busy node.
type Budget int

const (
	requestCost  Budget = 100 // a request to the metadata service, which may cross the network
	pastNameCost Budget = 40  // a name in the past, which comes with its attributes
	pageBudget   Budget = 4000
)

// Found is the result of a search.
type Found struct {
	Entries []Entry
	Names   int  // that were looked at
	Closed  int  // folders that the user may not read or enter
	Stopped bool // the budget has run out
	Full    bool // there are more entries than were asked for
}

// A scan reads folders breadth first, and each a page at a time, so that a huge folder does not
// hide the others.
type scan struct {
	*op
	Found
	left  Budget
	queue []*scanned
}

// scanned is a folder in the queue of a scan.
type scanned struct {
	Entry
	after string
	visit func(dir fs.Ino, e Entry) error // e may have only its number and type
}

func (s *scan) enter(dir Entry, visit func(fs.Ino, Entry) error) {
	if Budget(len(s.queue))*requestCost > s.left || len(dir.Path) > MaxPath {
		s.Stopped = true
		return
	}
	s.queue = append(s.queue, &scanned{Entry: dir, visit: visit})
}

func (s *scan) run() error {
	for ; len(s.queue) > 0 && !s.Full; s.queue = s.queue[1:] {
		if s.left <= 0 {
			s.Stopped = true
			break
		}
		err := s.readPage(s.queue[0])
		if IsDenied(err) {
			s.Closed++
		} else if err != nil && !IsMissing(err) {
			return at(s.queue[0].Path, err)
		}
	}
	return nil
}

func (s *scan) readPage(dir *scanned) error {
	nameCost := Budget(1)
	if dir.Attr.Ino.IsPast() {
		nameCost = pastNameCost
	}
	limit := int(pageBudget / nameCost)
	page, err := s.spec.Names(s.ctx, dir.Attr.Ino, dir.after, limit)
	s.left -= 2*requestCost + Budget(len(page))*nameCost
	if err != nil || len(page) == 0 {
		return err
	}
	if err := s.checkSearch(dir.Attr.Ino, page[0].Name); err != nil {
		return err
	}
	prefix := strings.TrimSuffix(dir.Path, "/") + "/"
	isTop := Present(dir.Path) == "/"
	for i := 0; i < len(page) && !s.Full; i++ {
		dir.after = page[i].Name
		e := Entry{prefix + dir.after, page[i].Attr}
		if isTop && !s.covers(e.Path, e.Attr.IsDir()) {
			continue
		}
		s.Names++
		if err := dir.visit(dir.Attr.Ino, e); err != nil && !IsMissing(err) {
			return err
		}
	}
	if len(page) == limit {
		s.queue = append(s.queue, dir)
	}
	return nil
}

func (s *scan) lookup(dir fs.Ino, name string) (fs.Attr, error) {
	s.left -= requestCost
	return s.spec.Lookup(s.ctx, dir, name)
}

// Search returns up to limit files and folders below a folder whose names match. The folder must
// come from Stat.
func (u *FS) Search(
	ctx context.Context, top Entry, matches func(name string) bool, limit int, budget Budget,
) (Found, error) {
	s := &scan{left: budget}
	var visit func(fs.Ino, Entry) error
	visit = func(dir fs.Ino, e Entry) (err error) {
		if e.Attr.IsDir() {
			s.enter(e, visit)
		}
		if !matches(path.Base(e.Path)) {
			return nil
		}
		if len(s.Entries) == limit {
			s.Full = true
			return nil
		}
		e.Attr, err = s.lookup(dir, path.Base(e.Path))
		if err != nil {
			return err
		}
		s.Entries = append(s.Entries, e)
		return nil
	}
	s.enter(top, visit)
	err := u.view(ctx, func(o *op) error {
		s.op = o
		return s.run()
	})
	return s.Found, err
}
