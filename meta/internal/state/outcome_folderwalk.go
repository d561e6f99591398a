package state

import (
	"maps"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// A FolderQuery selects files of one folder.
type FolderQuery struct {
	Folder string   // a clean, absolute path without symbolic links
	Names  []string // nil for all
	// Reader, unless it is nil, selects only the files that it may find and read. It also leaves out
	// that a function cannot see a file.
	Reader *fs.Cred
	// Heads makes each of Names stand for the file that was last sent to its path, wherever that is
	// now, and for the unit of which it is a part; see outcome_inquiry.go.
	Heads bool

	// These are for a query without Names.

	Deep  bool   // it includes the subfolders, depth first
	After string // it begins after this path, which is relative to Folder
	// Visited, unless it is nil, gets the relative path of each entry, after its outcomes. Its error
	// ends the query.
	Visited func(path string) error
}

// OutcomesIn visits what each trigger has made of some files, or quiet folders. r must be a
// snapshot. A folder or a name that does not exist is no error.
func OutcomesIn(r kv.Reader, queue *QueueIndex, q *FolderQuery, visit func(*fs.Outcome) error) error {
	functions, err := auditedFunctions(r, hasArrivals)
	if err != nil || len(functions) == 0 {
		return err
	}
	if err := queue.update(r); err != nil {
		return wrapErr("files", q.Folder, err)
	}

	w := newFolderWalk(judge{r, queue}, q, functions)
	w.visit = visit
	if !q.Heads || q.Names == nil {
		return wrapErr("files", q.Folder, w.run())
	}
	for _, name := range q.Names {
		if err := newInquiry(&w).run(below(q.Folder, name)); err != nil {
			return wrapErr("files", q.Folder, err)
		}
	}
	return nil
}

// A folderWalk is the state of OutcomesIn.
type folderWalk struct {
	judge
	q         *FolderQuery
	functions []audited
	visit     func(*fs.Outcome) error

	// These have indexes of functions. A file is judged only for the functions that can have a
	// state for it, since a large site has a thousand others.
	byName     map[string]int
	byLedger   map[ledgerID][]int
	withStrays []int
}

func newFolderWalk(j judge, q *FolderQuery, functions []audited) folderWalk {
	w := folderWalk{
		judge: j, q: q, functions: functions,
		byName: make(map[string]int, len(functions)), byLedger: make(map[ledgerID][]int, len(functions)),
	}
	for i := range functions {
		f := &functions[i]
		w.byName[f.name] = i
		w.byLedger[f.id] = append(w.byLedger[f.id], i)
		if f.hasStrays {
			w.withStrays = append(w.withStrays, i)
		}
	}
	return w
}

// A walkedFolder is a folder that the reader may enter.
type walkedFolder struct {
	n      *inode
	path   string
	places map[int]*place // as those functions see it that may select something below it
}

func (w *folderWalk) run() error {
	dir, err := w.resolve(w.q.Folder)
	switch {
	case err != nil || dir == nil:
		return err
	case w.q.Names == nil:
		return w.list(dir, w.q.After)
	}

	for _, name := range w.q.Names {
		if err := w.reportName(dir, name); err != nil {
			return err
		}
	}
	return nil
}

// list reports the entries of a folder that follow a path, which is relative to that folder.
func (w *folderWalk) list(dir *walkedFolder, after string) error {
	if ok, err := w.mayRead(dir.n, MayRead); !ok {
		return err
	}

	first, rest, _ := strings.Cut(after, "/")
	return w.eachEntryFrom(dir.n.Ino, first, func(name string, e *entry) error {
		if name != first {
			rest = ""
			if err := w.reportListed(dir, name, e); err != nil {
				return err
			}
		}
		if !w.q.Deep || e.Type != fs.ModeDir {
			return nil
		}

		sub, err := w.enterFolder(dir, e.Ino, below(dir.path, name))
		if err != nil || sub == nil {
			return err
		}
		return w.list(sub, rest)
	})
}

func (w *folderWalk) reportListed(dir *walkedFolder, name string, e *entry) error {
	if err := w.report(dir, name, e); err != nil || w.q.Visited == nil {
		return err
	}
	return w.q.Visited(strings.TrimPrefix(below(dir.path, name), below(w.q.Folder, "")))
}

// resolve walks to a folder. It returns nil if the reader finds none.
func (w *folderWalk) resolve(folder string) (*walkedFolder, error) {
	dir, err := w.enterFolder(nil, fs.RootIno, "/")
	for name := range strings.SplitSeq(folder, "/") {
		if err != nil || dir == nil || name == "" {
			continue
		}

		var e entry
		if found, err := load(w.r, keyName(nil, tagEntry, dir.n.Ino, name), e.decode); !found || e.Type != fs.ModeDir {
			return nil, err
		}
		dir, err = w.enterFolder(dir, e.Ino, below(dir.path, name))
	}
	return dir, err
}

// enterFolder returns nil if the reader may not enter the folder. parent is nil for the root.
func (w *folderWalk) enterFolder(parent *walkedFolder, ino fs.Ino, path string) (*walkedFolder, error) {
	n, err := getInode(w.r, ino)
	if err != nil {
		return nil, dangling(err, ino)
	}
	if ok, err := w.mayRead(n, MayExec); !ok {
		return nil, err
	}

	dir := &walkedFolder{n: n, path: path, places: map[int]*place{}}
	for i := range w.functions {
		var above *place
		if parent != nil {
			above = parent.places[i]
		}
		isReached := parent == nil || above != nil
		if !isReached || !w.functions[i].maySelectBelow(path) {
			continue
		}

		at, err := w.enter(&w.functions[i], above, n, path)
		if err != nil {
			return nil, err
		}
		dir.places[i] = &at
	}
	return dir, nil
}

func (w *folderWalk) mayRead(n *inode, mask uint32) (bool, error) {
	if w.q.Reader == nil {
		return true, nil
	}
	return w.permits(w.q.Reader, n, mask)
}

func (w *folderWalk) reportName(dir *walkedFolder, name string) error {
	var e entry
	if found, err := load(w.r, keyName(nil, tagEntry, dir.n.Ino, name), e.decode); err != nil || !found {
		return err
	}
	return w.report(dir, name, &e)
}

func (w *folderWalk) report(dir *walkedFolder, name string, e *entry) error {
	if e.Type != fs.ModeRegular && e.Type != fs.ModeDir {
		return nil
	}
	n, err := getInode(w.r, e.Ino)
	if err != nil {
		return dangling(err, e.Ino)
	}
	if ok, err := w.mayRead(n, MayRead); !ok {
		return err
	}
	c, err := w.candidateOf(n, below(dir.path, name))
	if err != nil {
		return err
	}

	for _, i := range w.concerned(dir, &c) {
		o, err := w.outcomeOf(&w.functions[i], dir.places[i], &c)
		isShown := o.State != "" && (w.q.Reader == nil || o.Cause != fs.CauseHidden)
		if err == nil && isShown {
			err = w.visit(&o)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// concerned returns the indexes of the functions that may select a file of a folder, that have a
// record or an event of the file, or of which the file may be a stray. They are sorted.
func (w *folderWalk) concerned(dir *walkedFolder, c *candidate) []int {
	list := slices.AppendSeq(slices.Clone(w.withStrays), maps.Keys(dir.places))
	for i := range c.outcomes {
		list = append(list, w.byLedger[c.outcomes[i].ledger]...)
	}
	for i := range c.events {
		if f, ok := w.byName[c.events[i].Trigger]; ok {
			list = append(list, f)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// AsideOf returns the other folders into which the triggers that watch a folder have lately moved
// rejected files, sorted.
func AsideOf(r kv.Reader, folder string) (list []string, err error) {
	hasMoved := map[string]bool{}
	err = eachStats(r, func(s *stats) {
		if s.aside[0] != 0 {
			hasMoved[s.name] = true
		}
	})
	if err != nil || len(hasMoved) == 0 {
		return nil, err
	}
	functions, err := auditedFunctions(r, func(tr *fs.Trigger) bool { return hasMoved[tr.Name] && hasArrivals(tr) })
	if err != nil {
		return nil, err
	}

	for i := range functions {
		f := &functions[i]
		for _, dir := range f.aside {
			if dir == 0 || !f.watchesFolder(folder) {
				break
			}
			p, err := Path(r, dir)
			if err != nil && fs.KindOf(err) != fs.KindNotFound {
				return nil, err
			}
			if err == nil && p != folder {
				list = append(list, p)
			}
		}
	}
	slices.Sort(list)
	return slices.Compact(list), nil
}

// watchesFolder reports whether a folder is that of one of the trigger's globs, or lies below it.
func (w *subscriber) watchesFolder(dir string) bool {
	return slices.ContainsFunc(w.on, func(p pattern) bool {
		return slices.ContainsFunc(p.globs, func(g glob) bool { return Within(dir, g.dir) })
	})
}
