package state

import (
	"maps"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	pathglob "github.com/wakefs/wakefs/fs/glob"
)

// A folder of results is not complete while its sources are being converted. A failed call has left
// no result, so only the origins of the other results tell where those sources are. For each
// function in their descent, that is the folder which has all its sources. The origins cannot tell
// whether the files further away belong to other deliveries. So the unit waits for those too, up to
// the delivery's folder in the inbox, unless it has the name of a nearer folder or of its archive.

// A feed has the sources from which one function has fed a unit.
type feed struct {
	trigger string
	inbox   string // the folder of the rule that selects them
	folder  string // has them all
	only    string // the source, or "" if there are several
	results int
}

// unitSources is what the origins in the folder of one event have shown.
type unitSources struct {
	name      string // of the unit's folder
	feeds     []feed
	hasMarker bool
	complete  bool // all files were examined

	// See stage_resent.go.
	seen      fs.TxNum        // by the last call for the unit, or 0
	accepted  fs.TxNum        // a person has accepted the results up to it since that call, or 0
	ended     fs.InvocationID // the events before it are of earlier deliveries
	hasNews   bool            // a file has come since
	renewedAt int64           // ns; when the last source came that has replaced a result since, or 0

	// Of the events that need no person, only those count that began before this invocation. Otherwise
	// a busy inbox would hold up its folders of results for ever. 0: the next search sets it.
	horizon fs.InvocationID
}

// sourcesOf returns the entry for an event. Each time that their number has doubled, it deletes the
// entries of the events that have ended.
func (s *stageSearch) sourcesOf(id fs.InvocationID) *unitSources {
	x := s.index
	if x.sources[id] != nil {
		return x.sources[id]
	}

	if x.sources == nil {
		x.sources = make(map[fs.InvocationID]*unitSources)
	}
	if len(x.sources) > 2*x.liveSources {
		maps.DeleteFunc(x.sources, func(id fs.InvocationID, _ *unitSources) bool {
			isQueued, _ := exists(s.r, key1(nil, tagInvocation, id)) // an entry can be made again
			return !isQueued
		})
		x.liveSources = len(x.sources)
	}
	x.sources[id] = &unitSources{name: baseOf(s.folder), hasMarker: !s.reader.Event.IsFolderArrival()}
	return x.sources[id]
}

// surveySources completes s.sources, unless it finds an event to wait for first. So a long delivery
// is not read again with each of its results.
func (s *stageSearch) surveySources() error {
	if s.sources.complete {
		return nil
	}

	s.sources.feeds = nil
	s.addSources(s.reader.Descent, 0, 0) // without history, no file has an origin
	seen, next := 0, 4
	err := s.walk(s.folder, func(p string, e *entry) (enter bool, err error) {
		if e.Type != fs.ModeRegular {
			return true, nil
		}
		n, err := getInode(s.r, e.Ino)
		if err == nil {
			err = s.noteNews(p, n)
		}
		if err != nil {
			return false, err
		}

		line, err := traceDescent(s.r, &s.index.triggers, n)
		s.addSources(line, depthOf(p)-depthOf(s.folder)-1, 1)
		seen++
		if seen < next || err != nil || s.q.Result != 0 {
			return false, err
		}
		next *= 4
		return false, s.searchFeeds()
	})
	s.sources.complete = err == nil && !s.isOver()
	return err
}

// addSources adds the descent of so many results, which lie in subfolders of some depth.
func (s *stageSearch) addSources(line []fs.Ancestor, depth, results int) {
	for _, a := range slices.Backward(line) {
		if a.Trigger == s.reader.Trigger {
			return
		}
		if a.Path == "" || Within(a.Path, s.folder) {
			continue
		}

		next := feed{trigger: a.Trigger, inbox: s.index.triggers.named(a.Trigger).inboxOf(a.Path), folder: a.Path}
		if a.Reach != fs.ReachSome {
			next.only = a.Path
			if a.Path != next.inbox {
				next.folder = dirOf(a.Path)
			}
		}
		for i := 0; depthOf(next.folder) > depthOf(next.inbox)+1 && (i < depth || !s.sources.isNamedAfter(next.folder)); i++ {
			next.folder = dirOf(next.folder)
		}
		s.sources.add(next, results)
	}
}

// inboxOf returns the folder of the rule that may select a path, or else the first folder of that
// path. w may be nil.
func (w *subscriber) inboxOf(p string) string {
	first, _, _ := strings.Cut(p[1:], "/")
	inbox := "/" + first
	for i := 0; w != nil && i < len(w.on); i++ {
		for _, g := range w.on[i].globs {
			if len(g.dir) > len(inbox) && Within(p, g.dir) {
				inbox = g.dir
			}
		}
	}
	return inbox
}

func (u *unitSources) add(next feed, results int) {
	at := slices.IndexFunc(u.feeds, func(f feed) bool { return f.trigger == next.trigger && f.inbox == next.inbox })
	if at < 0 {
		at, u.feeds = len(u.feeds), append(u.feeds, next)
	}

	f := &u.feeds[at]
	f.results += results
	if f.only != next.only {
		f.only = ""
	}
	for !Within(next.folder, f.folder) {
		f.folder = dirOf(f.folder)
	}
}

// isArchive reports whether one source is the whole delivery, so that the files beside it are other
// deliveries. Without a marker that says so, that holds only directly in the inbox, and for a
// folder with the source's name.
func (u *unitSources) isArchive(f *feed) bool {
	return f.only != "" && (f.results > 1 || !u.complete) && (u.hasMarker || f.folder == f.inbox && u.isNamedAfter(f.only))
}

func (u *unitSources) isNamedAfter(p string) bool { return pathglob.IsNamedAfter("/"+u.name, p) }

// isInFolder reports whether an event has concerned a file in a folder of sources. u may be nil.
func (u *unitSources) isInFolder(a *fs.Ancestor) bool {
	return u != nil && slices.ContainsFunc(u.feeds, func(f feed) bool { return !u.isArchive(&f) && isAbout(a, f.folder) })
}

// isCommon reports whether an event was for the one file from which a function has fed the unit. u
// may be nil.
func (u *unitSources) isCommon(a fs.Ancestor) bool {
	isOnly := func(f feed) bool { return f.only == a.Path && f.trigger == a.Trigger }
	return u != nil && u.complete && a.Path != "" && slices.ContainsFunc(u.feeds, isOnly)
}

func (u *unitSources) hasFed(trigger string) bool {
	return slices.ContainsFunc(u.feeds, func(f feed) bool { return f.trigger == trigger })
}

// mayAdd reports whether an event with a line may add a result to the unit. A function that has fed
// the unit has its own entry in feeds, so what descends from its calls is judged by the later ones.
func (u *unitSources) mayAdd(e *Open, line []fs.Ancestor) bool {
	isOfDelivery := slices.ContainsFunc(line, u.isCommon)
	if isOfDelivery && u.hasFed(e.Trigger) {
		return true
	}
	if !isOfDelivery && e.State == fs.FileWaiting && began(&e.Invocation) >= u.horizon {
		return false
	}

	for i := range line {
		if a := &line[i]; (i == len(line)-1 || !u.hasFed(a.Trigger)) && u.isInFolder(a) {
			return true
		}
	}
	return false
}

// searchFeeds applies rule 1 to the sources.
func (s *stageSearch) searchFeeds() error {
	u := s.sources
	if u == nil || s.isOver() {
		return nil
	}
	if u.horizon == 0 {
		u.horizon = s.index.next
	}

	var paths []string
	for i := range u.feeds {
		if f := &u.feeds[i]; u.isArchive(f) {
			paths = append(paths, f.only)
		} else {
			paths = append(paths, f.folder)
		}
	}
	return s.searchBelow(paths, u.mayAdd)
}
