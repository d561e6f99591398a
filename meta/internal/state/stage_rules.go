package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	pathglob "github.com/wakefs/wakefs/fs/glob"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// This file has the rules of fs/stage.go.

// IsResult reports whether a function has made the content of a file.
func IsResult(r kv.Reader, ino fs.Ino) (bool, error) {
	n, err := getInode(r, ino)
	return err == nil && n.Origin.Trigger != "", wrapErr("awaited", "", unlessNotFound(err))
}

// Awaited implements fs.Invocations.Awaited. It prefers an event that needs no person, since a
// correction of the file may be among those, and then the newest.
func (x *StageIndex) Awaited(r kv.Reader, q *fs.StageQuery) (fs.OpenEvent, error) {
	s := stageSearch{index: x, r: r, q: q}
	for _, id := range q.Readers {
		var err error
		if s.reader, err = GetInvocation(r, id); err == nil {
			err = s.applyRules()
			err = orElse(err, s.err)
		}
		if err != nil && fs.KindOf(err) != fs.KindNotFound {
			return fs.OpenEvent{}, wrapErr("awaited", "", err)
		}
		if s.found.ID != 0 {
			break
		}
	}
	return s.found, nil
}

// maxOffered ends a search among events that need a person. All parts of a large unit may have
// failed, and the leader accepts no Tx meanwhile.
const maxOffered = 64

// A stageSearch applies the rules to the readers of one query in turn.
type stageSearch struct {
	index   *StageIndex
	r       kv.Reader
	q       *fs.StageQuery
	reader  fs.Invocation
	parts   []string // of its unit
	found   fs.OpenEvent
	offered int
	err     error // of offer
}

func (s *stageSearch) applyRules() error {
	if s.q.Result == 0 {
		return s.searchParts()
	}

	n, err := getInode(s.r, s.q.Result)
	if err != nil || n.Origin.Trigger == s.reader.Trigger {
		return unlessNotFound(err)
	}
	// A delivery may have been sent again since the call was admitted.
	if err := s.searchParts(); err != nil || s.err != nil || s.found.ID != 0 {
		return err
	}
	if err := eachSource(s.r, n, s.reader.Trigger, s.searchSource); err != nil || s.err != nil || s.found.ID != 0 {
		return err
	}
	if n.Nlink == 0 {
		return nil
	}

	// A part may have been dismissed or deleted, and have left the result of its earlier version.
	return eachSource(s.r, n, s.reader.Trigger, func(made *fs.Origin) (more bool, err error) {
		if !s.isOfPart(s.index.triggers.ancestorAt(made)) {
			return true, nil
		}
		outdated, err := isOutdated(s.r, made)
		if outdated && err == nil {
			s.found = fs.OpenEvent{ID: made.Invocation, Trigger: n.Origin.Trigger, State: fs.FileSkipped}
			s.found.Path, err = Path(s.r, n.Ino)
		}
		return !outdated, err
	})
}

// offer notes an event to which a rule applies, and reports whether to search on.
func (s *stageSearch) offer(e *Open, byResult bool) (more bool) {
	isLeftOver, err := s.isLeftOver(e)
	if isLeftOver || err != nil || slices.Contains(s.q.Except, e.ID) {
		s.err = err
		return err == nil
	}

	if s.found.ID == 0 || e.State == fs.FileWaiting || e.ID > s.found.ID {
		s.found = fs.OpenEvent{ID: e.ID, Trigger: e.Trigger, Path: e.Event.Path, State: e.State, ByResult: byResult}
	}
	s.offered++
	return e.State != fs.FileWaiting && s.offered < maxOffered
}

// isLeftOver reports whether an event that needs a person descends from a part that the unit no
// longer has. A part that its own call has put aside still counts, until the delivery comes again.
func (s *stageSearch) isLeftOver(e *Open) (bool, error) {
	if e.State == fs.FileWaiting {
		return false, nil
	}

	isOfEarlierDelivery := slices.ContainsFunc(e.Descent, func(earlier fs.Ancestor) bool {
		return earlier.Path != "" && !s.isOfPart(earlier) && slices.ContainsFunc(s.reader.Descent, func(later fs.Ancestor) bool {
			return later.Trigger == earlier.Trigger && later.Path == earlier.Path && later.ID > earlier.ID
		})
	})
	for _, a := range s.index.lineOf(&e.Invocation) {
		if !s.isOfPart(a) {
			continue
		}
		_, ino, err := entryAt(s.r, a.Path)
		if err != nil {
			return false, err
		}
		if ino != 0 {
			continue
		}

		taken, err := mayHaveTaken(s.r, &a)
		if !taken || isOfEarlierDelivery || err != nil {
			return true, err
		}
	}
	return false, nil
}

// mayHaveTaken reports whether the call for an event may have moved or removed its file.
func mayHaveTaken(r kv.Reader, a *fs.Ancestor) (bool, error) {
	var s stats
	if _, err := load(r, keyString(nil, tagStats, a.Trigger), s.decode); err != nil {
		return false, err
	}
	x, err := s.sentAt(r, a.Path)
	return x == nil || x.end.call != 0 && (x.removed || x.now != ""), err
}

// searchParts applies rule 1.
func (s *stageSearch) searchParts() error {
	if err := s.findParts(); err != nil {
		return err
	}
	concernsPart := func(e *Open) bool {
		line := s.index.lineOf(&e.Invocation)

		// Nested units end from the inside out, and two functions on one unit run in any order.
		own := &line[len(line)-1]
		encloses := own.Reach == fs.ReachUnit && Within(s.parts[0], own.Path)
		return encloses || !slices.ContainsFunc(line, s.isOfPart) || s.offer(e, false)
	}

	for _, part := range s.parts {
		for _, trigger := range s.q.Upstream {
			if more, err := s.index.search(s.r, trigger, part, true, concernsPart); !more || err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *stageSearch) isOfPart(a fs.Ancestor) bool {
	return slices.ContainsFunc(s.parts, func(part string) bool { return isAbout(&a, part) })
}

// isAbout reports whether an event has concerned the file at a path, or a proper part of a folder.
func isAbout(a *fs.Ancestor, p string) bool {
	switch {
	case a.Path == "":
		return false
	case a.Reach == fs.ReachUnit:
		return a.Path != p && Within(a.Path, p)
	}
	return Within(a.Path, p) || a.Reach == fs.ReachSome && Within(p, a.Path)
}

// findParts sets s.parts to the files and folders of the reader's unit, beginning with its head or
// its folder. A folder of results also stands for the folder of their sources, if it is named after
// that: /converted/d1 is not complete while /parts/d1 is being converted.
func (s *stageSearch) findParts() error {
	w, head := s.index.triggers.named(s.reader.Trigger), &s.reader.Event
	unit := w.ancestorOf(&s.reader)
	s.parts = nil
	if unit.Reach != fs.ReachUnit {
		return nil
	}

	s.parts = []string{unit.Path}
	if !head.IsFolderArrival() {
		for _, n := range w.needs {
			s.parts = append(s.parts, w.matePath(n, head.Path))
		}
		if !w.needsFolder {
			return nil
		}
	}

	// The event has no descent if a person has caused it.
	sources, err := s.sourcesIn(unit.Path)
	for _, a := range append(sources, s.reader.Descent...) {
		folder := a.Path
		if a.Reach == fs.ReachFile && folder != "" {
			folder = dirOf(folder)
		}
		// Further up, a word such as a year may be that of many deliveries.
		hasItsWords := pathglob.IsNamedAfter("/"+baseOf(unit.Path), folder)
		for !hasItsWords && len(folder) > 1 && baseOf(folder) != baseOf(unit.Path) {
			folder = dirOf(folder)
		}
		if len(folder) > 1 && !slices.Contains(s.parts, folder) {
			s.parts = append(s.parts, folder)
		}
	}
	return err
}

// sampledEntries is how many entries sourcesIn examines. It runs for each result that a call opens.
const sampledEntries = 16

// sourcesIn returns the descent of one of the first results in or below a folder.
func (s *stageSearch) sourcesIn(folder string) ([]fs.Ancestor, error) {
	_, ino, err := entryAt(s.r, folder)
	found := []fs.Ino{ino}
	for i := 0; i < len(found) && ino != 0 && err == nil; i++ {
		var n *inode
		if n, err = getInode(s.r, found[i]); err != nil {
			break
		}
		if !n.IsDir() && n.Origin.Path != "" && n.Origin.Trigger != s.reader.Trigger {
			return traceDescent(s.r, &s.index.triggers, n)
		}

		if left := sampledEntries - len(found); n.IsDir() && left > 0 {
			var list []fs.Dirent
			list, err = names(s.r, n.Ino, "", min(left, sampledEntries/2))
			for k := range list {
				found = append(found, list[k].Attr.Ino)
			}
		}
	}
	return nil, err
}

// searchSource applies rule 2 to one source, and reports whether to search on.
func (s *stageSearch) searchSource(made *fs.Origin) (more bool, err error) {
	replaces := func(e *Open) bool {
		p := e.Event.Path
		isForSource := p == made.Path || e.Event.Type == fs.EventFolder && Within(made.Path, p)
		return !isForSource || e.State == fs.FileMissing || began(&e.Invocation) >= s.reader.ID || s.offer(e, true)
	}

	// The index has the event of a marker under its folder.
	return s.index.search(s.r, made.Trigger, s.index.triggers.ancestorAt(made).Path, false, replaces)
}

// eachSource visits the origin of a result, and back through the stages those of its sources. It
// stops at the results of the function reader.
func eachSource(r kv.Reader, n *inode, reader string, visit func(*fs.Origin) (more bool, err error)) error {
	for range fs.MaxChain {
		made := n.Origin
		if made.Path == "" || made.Trigger == reader {
			return nil
		}
		if more, err := visit(&made); !more || err != nil {
			return err
		}

		_, ino, err := entryAt(r, made.Path)
		if ino == 0 { // a call has moved the source away
			ino = made.Ino
		}
		if err != nil || ino == n.Ino {
			return err
		}
		if n, err = getInode(r, ino); err != nil {
			return unlessNotFound(err)
		}
	}
	return nil
}
