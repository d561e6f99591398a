package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// This file has the rules of fs/stage.go.

// MayBeResult reports whether a function has made the content of a file, or the inode is a folder.
func MayBeResult(r kv.Reader, ino fs.Ino) (bool, error) {
	n, err := getInode(r, ino)
	return err == nil && (n.Origin.Trigger != "" || n.IsDir()), wrapErr("awaited", "", unlessNotFound(err))
}

// A StageTurn runs f on the latest state, for which the StageIndex is current. The leader accepts
// no Tx meanwhile, so a search through a large folder takes many turns.
type StageTurn func(f func(kv.Reader) error) error

// Awaited implements fs.Invocations.Awaited. It prefers an event that needs no person, since a
// correction of the file may be among those, and then the newest.
func (x *StageIndex) Awaited(turn StageTurn, q *fs.StageQuery) (fs.OpenEvent, error) {
	for _, id := range q.Readers {
		s := stageSearch{index: x, turn: turn, q: q}
		if err := s.applyRules(id); err != nil && fs.KindOf(err) != fs.KindNotFound {
			return fs.OpenEvent{}, wrapErr("awaited", "", err)
		}
		if s.found.ID == 0 {
			continue
		}

		if s.sources != nil && s.found.State != fs.FileWaiting { // the correction must count
			s.sources.horizon = 0
		}
		return s.found, nil
	}
	return fs.OpenEvent{}, nil
}

// maxOffered ends a search among events that need a person. All parts of a large unit may have
// failed, and the leader accepts no Tx meanwhile.
const maxOffered = 64

// A stageSearch applies the rules to one reader of a query.
type stageSearch struct {
	index *StageIndex
	turn  StageTurn
	q     *fs.StageQuery

	// These are valid during a turn.
	r    kv.Reader
	dirs map[string]fs.Ino // see fileAt

	reader  fs.Invocation
	parts   []string     // the files and folders of its unit, beginning with its head or its folder
	folder  string       // that of a marker, or the quiet folder; else ""
	sources *unitSources // nil without such a folder

	found   fs.OpenEvent
	offered int
	err     error // of offer
}

func (s *stageSearch) isOver() bool { return s.found.ID != 0 }

// inTurn runs some steps on one state, until one of them finds what to wait for.
func (s *stageSearch) inTurn(steps ...func() error) error {
	if s.isOver() {
		return nil
	}
	return s.turn(func(r kv.Reader) (err error) {
		s.r, s.dirs = r, make(map[string]fs.Ino)
		for i := 0; i < len(steps) && err == nil && !s.isOver(); i++ {
			err = steps[i]()
			err = orElse(err, s.err)
		}
		return err
	})
}

func (s *stageSearch) applyRules(reader fs.InvocationID) error {
	// Also for a result, since a delivery may have been sent again after the call was admitted.
	err := s.inTurn(func() error { return s.findParts(reader) }, s.searchParts)
	if err == nil && s.sources != nil && !s.isOver() {
		err = s.surveySources()
	}
	switch {
	case err != nil:
		return err
	case s.q.Result != 0:
		return s.searchResult()
	case len(s.parts) == 0:
		return nil
	}

	// The events come last too, since a marker that a turn has seen may have come after the first.
	if err := orElse(s.inTurn(s.searchFeeds), s.searchInner()); err != nil {
		return err
	}
	return s.inTurn(s.searchParts, s.searchFeeds, s.searchEarlierResults)
}

// searchEarlierResults applies rule 5.
func (s *stageSearch) searchEarlierResults() error {
	isEarlier := func(a fs.Ancestor) bool { return a.Trigger == s.reader.Trigger && a.Path == s.parts[0] }
	visit := func(e *Open) bool {
		isOfFile := s.index.triggers.named(e.Trigger).ancestorOf(&e.Invocation).Reach == fs.ReachFile
		return e.State != fs.FileWaiting || !isOfFile || !slices.ContainsFunc(e.Descent, isEarlier) || s.offer(e, true)
	}

	for i := 0; i < len(s.index.triggers.list) && s.folder == ""; i++ {
		next := &s.index.triggers.list[i]
		if next.name == s.reader.Trigger || next.version == fs.WatchVersion {
			continue
		}
		var counters stats
		if _, err := load(s.r, keyString(nil, tagStats, next.name), counters.decode); err != nil {
			return err
		}
		if !counters.mayHaveOnce() {
			continue
		}

		if more, err := s.index.search(s.r, next.name, s.parts[0], false, visit); !more || err != nil {
			return err
		}
	}
	return nil
}

// walkedEntries is how many entries of a folder one turn visits.
const walkedEntries = 128

// walk visits the entries of a folder, and of those subfolders that visit enters, until the search
// is over.
func (s *stageSearch) walk(folder string, visit func(p string, e *entry) (enter bool, err error)) (err error) {
	type position struct{ folder, from string }
	for stack := []position{{folder, ""}}; len(stack) > 0 && err == nil && !s.isOver(); {
		at := stack[len(stack)-1]
		stack = stack[:len(stack)-1]

		err = s.inTurn(func() error {
			_, dir, err := entryAt(s.r, at.folder)
			if dir == 0 {
				return err
			}

			left := walkedEntries
			return scan(s.r, keyName(nil, tagEntry, dir, at.from), key1(nil, tagEntry, dir+1), false, func(k, v []byte) (bool, error) {
				var e entry
				name := string(k[9:])
				left--
				if err := parse(k, v, e.decode); err != nil || left < 0 {
					stack = append(stack, position{at.folder, name})
					return false, err
				}

				enter, err := visit(below(at.folder, name), &e)
				if enter && e.Type == fs.ModeDir {
					stack = append(stack, position{folder: below(at.folder, name)})
				}
				return !s.isOver(), err
			})
		})
	}
	return err
}

// searchResult applies rules 2 and 3 to a file, or rule 3 to the files of a folder.
func (s *stageSearch) searchResult() error {
	var n *inode
	listed := ""
	err := s.inTurn(func() (err error) {
		n, err = getInode(s.r, s.q.Result)
		switch {
		case err != nil:
		case n.IsDir():
			listed, err = Path(s.r, n.Ino)
		default:
			err = s.eachSource(n, func(made *fs.Origin, _ *inode) (bool, error) { return s.searchSource(made, s.reader.ID) })
		}
		return err
	}, func() error { return s.searchOutdated(n) })
	if err != nil || listed == "" || len(s.parts) == 0 {
		return err
	}

	return s.walk(listed, func(_ string, e *entry) (enter bool, err error) {
		n, err := getInode(s.r, e.Ino)
		if err == nil {
			err = s.searchOutdated(n)
		}
		return false, err
	})
}

// searchOutdated applies rule 3. A part may have been dismissed or deleted, and have left the
// result of its earlier version.
func (s *stageSearch) searchOutdated(n *inode) error {
	isAccepted := s.sources != nil && s.sources.accepted != 0 && n.Edited <= s.sources.accepted
	if n.Nlink == 0 || n.IsDir() || len(s.parts) == 0 || isAccepted {
		return nil
	}

	return s.eachSource(n, func(made *fs.Origin, now *inode) (more bool, err error) {
		a := s.index.triggers.ancestorAt(made)
		if !s.isOfPart(a) && !s.sources.isInFolder(&a) {
			return true, nil
		}
		outdated, err := isOutdated(s.r, made, now)
		if !outdated && err == nil && now == nil && s.sources != nil {
			outdated, err = s.isLeftOut(n, made, &a)
		}
		if !outdated || err != nil {
			return true, err
		}

		if _, err := s.searchSource(made, s.index.next); s.isOver() || err != nil {
			return false, err
		}
		s.found = fs.OpenEvent{ID: made.Invocation, Trigger: n.Origin.Trigger, State: fs.FileSkipped}
		s.found.Path, err = Path(s.r, n.Ino)
		return false, err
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

	// A sender may delete the file from which the whole delivery has come.
	isPart := func(a fs.Ancestor) bool { return s.isOfPart(a) || (s.sources.isInFolder(&a) && !s.sources.isCommon(a)) }
	isOfEarlierDelivery := slices.ContainsFunc(e.Descent, func(earlier fs.Ancestor) bool {
		return earlier.Path != "" && !isPart(earlier) && slices.ContainsFunc(s.reader.Descent, func(later fs.Ancestor) bool {
			return later.Trigger == earlier.Trigger && later.Path == earlier.Path && later.ID > earlier.ID
		})
	})
	for _, a := range s.index.lineOf(&e.Invocation) {
		if !isPart(a) {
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
	return x == nil || x.isTakenByCall(), err
}

// searchParts applies rule 1 to the unit's own parts.
func (s *stageSearch) searchParts() error {
	return s.searchBelow(s.parts, func(_ *Open, line []fs.Ancestor) bool { return slices.ContainsFunc(line, s.isOfPart) })
}

// searchBelow offers the events that concern some paths, or descend from such events, if they
// count.
func (s *stageSearch) searchBelow(paths []string, counts func(e *Open, line []fs.Ancestor) bool) error {
	visit := func(e *Open) bool {
		line := s.index.lineOf(&e.Invocation)

		// Nested units end from the inside out, and two functions on one unit run in any order.
		own := &line[len(line)-1]
		encloses := own.Reach == fs.ReachUnit && Within(s.parts[0], own.Path)
		return encloses || !counts(e, line) || s.offer(e, false)
	}

	for _, p := range paths {
		for _, trigger := range s.q.Upstream {
			if more, err := s.index.search(s.r, trigger, p, true, visit); !more || err != nil {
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

// findParts sets the reader, and what is known of its unit.
func (s *stageSearch) findParts(reader fs.InvocationID) (err error) {
	if s.reader, err = GetInvocation(s.r, reader); err != nil {
		return err
	}
	w, head := s.index.triggers.named(s.reader.Trigger), &s.reader.Event
	unit := w.ancestorOf(&s.reader)
	if unit.Reach != fs.ReachUnit {
		return nil
	}

	s.parts = []string{unit.Path}
	for i := 0; !head.IsFolderArrival() && i < len(w.needs); i++ {
		s.parts = append(s.parts, w.matePath(w.needs[i], head.Path))
	}
	if head.IsFolderArrival() || w.needsFolder {
		s.folder = unit.Path
		s.sources = s.sourcesOf(reader)
		err = s.readUnitRecords()
	}
	return err
}

// searchSource offers the events for one source that began before an invocation, and reports
// whether to search on.
func (s *stageSearch) searchSource(made *fs.Origin, before fs.InvocationID) (more bool, err error) {
	replaces := func(e *Open) bool {
		p := e.Event.Path
		isForSource := p == made.Path || e.Event.Type == fs.EventFolder && Within(made.Path, p)
		return !isForSource || e.State == fs.FileMissing || began(&e.Invocation) >= before || s.offer(e, true)
	}

	// The index has the event of a marker under its folder.
	return s.index.search(s.r, made.Trigger, s.index.triggers.ancestorAt(made).Path, false, replaces)
}

// eachSource visits the origin of a result, and back through the stages those of its sources, each
// with the file that is now at its path, or nil. It stops at the results of the reader's function.
func (s *stageSearch) eachSource(n *inode, visit func(made *fs.Origin, now *inode) (more bool, err error)) error {
	for range fs.MaxChain {
		made := n.Origin
		if made.Path == "" || made.Trigger == s.reader.Trigger {
			return nil
		}
		source, err := s.fileAt(made.Path)
		if err != nil {
			return err
		}
		if more, err := visit(&made, source); !more || err != nil {
			return err
		}

		if source == nil { // a call has moved it away
			source, err = getInode(s.r, made.Ino)
		}
		if err != nil || source.Ino == n.Ino {
			return unlessNotFound(err)
		}
		n = source
	}
	return nil
}

// fileAt returns the inode at a path, or nil.
func (s *stageSearch) fileAt(p string) (n *inode, err error) {
	dir, known := s.dirs[dirOf(p)]
	if !known {
		if _, dir, err = entryAt(s.r, dirOf(p)); err != nil {
			return nil, err
		}
		s.dirs[dirOf(p)] = dir
	}

	var e entry
	if found, err := load(s.r, keyName(nil, tagEntry, dir, baseOf(p)), e.decode); !found || err != nil {
		return nil, err
	}
	n, err = getInode(s.r, e.Ino)
	return n, dangling(err, e.Ino)
}
