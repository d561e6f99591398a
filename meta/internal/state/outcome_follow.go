package state

import (
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// This file follows a file forward through the stages of a pipeline. It has two sources:
//
//   - The StageIndex has all open events that descend from the file, whatever history keeps.
//   - The undo record of a call names its results, whose records name the next calls. That finds
//     the finished calls, and the parts that a person has corrected (outcome_followresults.go).

// A FollowQuery asks what the calls for the file that was sent to a path have led to.
type FollowQuery struct {
	Path string // clean, absolute and without symbolic links
	// Reader, unless it is nil, selects only the files that it may find and read.
	Reader   *fs.Cred
	OnlyOpen bool // leave out what only history has

	// In the following, a chain names each function once, beginning with one that was called for
	// the file itself. An error of Visit ends the query.

	// Visit gets the state of a later file, once for each function, with the chain before that
	// function.
	Visit func(chain []string, o *fs.Outcome) error
	// Wrote gets each result of the last function of a chain, once.
	Wrote func(chain []string, path string)
}

// Follow serves a query. r must be a snapshot. cut says that it has left out some finished calls,
// since it has examined maxFollowed results. Before it reads history, which may take a second, it
// calls release, and then uses neither index any more.
func Follow(r kv.Reader, queue *QueueIndex, stages *StageIndex, release func(), q *FollowQuery) (cut bool, err error) {
	functions, err := auditedFunctions(r, hasArrivals)
	if err == nil {
		err = queue.update(r)
	}
	for current := false; !current && err == nil; {
		current, err = stages.Update(r)
	}
	if err != nil {
		return false, wrapErr("follow", q.Path, err)
	}

	f := &follower{
		q: q, r: r, stages: stages,
		all:      newFolderCache(newFolderWalk(judge{r, queue}, &FolderQuery{}, functions)),
		readable: newFolderCache(newFolderWalk(judge{r: r}, &FolderQuery{Reader: q.Reader}, nil)),
		seen:     make(map[fs.InvocationID]bool), missed: pathsByFunction{}, named: pathsByFunction{},
		records: make(map[fs.InvocationID]*results),
	}
	err = f.findRoots()
	if err == nil {
		err = f.followOpen()
	}
	if err == nil && !q.OnlyOpen {
		f.all.queue = &QueueIndex{queued: slices.Clone(queue.queued), lost: maps.Clone(queue.lost)}
		release()
		err = f.followResults()
	}
	return f.examined > maxFollowed, wrapErr("follow", q.Path, err)
}

// A follower is the state of Follow.
type follower struct {
	q             *FollowQuery
	r             kv.Reader
	stages        *StageIndex
	all, readable *folderCache // as root and as the reader find the folders

	roots  []followedCall           // the newest event of each function for the file itself
	paths  map[string]bool          // under which the StageIndex may have the roots
	seen   map[fs.InvocationID]bool // the roots, and the events that were visited
	missed pathsByFunction          // the missing files that were visited
	named  pathsByFunction          // the results that were passed to Wrote

	records  map[fs.InvocationID]*results // nil for a call that history does not have
	examined int                          // results
}

// A followedCall is an event, with the chain that ends in its function.
type followedCall struct {
	id    fs.InvocationID
	chain []string
}

// eventOf returns the event that has given a file its state, or 0.
func eventOf(o *fs.Outcome) fs.InvocationID {
	if o.Event != nil {
		return o.Event.ID
	}
	return o.Call
}

func (f *follower) findRoots() error {
	f.paths = map[string]bool{f.q.Path: true}
	walk := f.all.folderWalk
	walk.visit = func(o *fs.Outcome) error {
		id := eventOf(o)
		if id == 0 || (o.Cause == fs.CauseLost && o.Gone) {
			return nil
		}
		f.roots, f.seen[id] = append(f.roots, followedCall{id, []string{o.Trigger}}), true

		event := fs.Event{Type: fs.EventArrive, Path: o.Path}
		record, err := f.recordOf(id)
		switch {
		case o.Event != nil:
			event = o.Event.Event
		case record != nil:
			event = record.events[id]
		case o.SentTo != "":
			event.Path = o.SentTo
		}
		f.paths[f.stages.triggers.named(o.Trigger).ancestorOf(&fs.Invocation{Event: event}).Path] = true
		return err
	}
	return newInquiry(&walk).run(f.q.Path)
}

func (f *follower) followOpen() (err error) {
	visit := func(e *Open) bool {
		var o *fs.Outcome
		o, err = f.outcomeOfOpen(e)
		if err != nil || f.seen[e.ID] {
			return err == nil
		}
		chain := f.chainOf(e, o.SentTo != "")
		if chain != nil && (o.State != fs.FileMissing || f.missed.add(o.Trigger, o.Path)) {
			err = f.visit(chain, o)
		}
		return err == nil
	}

	for _, p := range slices.Sorted(maps.Keys(f.paths)) {
		if searchErr := f.stages.Descendants(f.r, p, visit); searchErr != nil {
			return searchErr
		}
		if err != nil {
			break
		}
	}
	return err
}

// chainOf returns the functions that have led from the file to an event, or nil if none has. A
// rejected part that has been put aside counts only until the file is sent again.
func (f *follower) chainOf(e *Open, isAside bool) (chain []string) {
	for at, a := range slices.Backward(e.Descent) {
		root := f.rootFor(&a, e.ID, isAside)
		if root == "" {
			continue
		}

		chain = []string{root}
		for _, later := range e.Descent[at+1:] {
			chain = chainWith(chain, later.Trigger)
		}
		break
	}
	return chain
}

// rootFor returns the function of an event's ancestor if that was for the file, and else "".
func (f *follower) rootFor(a *fs.Ancestor, event fs.InvocationID, onlyNewest bool) string {
	for _, root := range f.roots {
		function := root.chain[0]
		mayInclude := a.Reach == fs.ReachSome && Within(f.q.Path, a.Path) && a.ID <= root.id && root.id < event
		switch {
		case a.ID == root.id && a.Trigger == function, mayInclude && a.Trigger == "":
			return function
		case onlyNewest && a.Trigger == function && a.ID < root.id:
			return ""
		}
	}
	if a.Path == f.q.Path {
		return a.Trigger
	}
	return ""
}

func chainWith(chain []string, function string) []string {
	if function == "" || slices.Contains(chain, function) {
		return chain
	}
	return append(slices.Clip(chain), function)
}

// outcomeOfOpen describes an event. Only the record of a rejected file has the reason.
func (f *follower) outcomeOfOpen(e *Open) (*fs.Outcome, error) {
	o := fs.OutcomeOfEvent(&e.Invocation)
	if e.State == fs.FileMissing { // the event is only the copy of an undone one
		o.State, o.Cause, o.Event = e.State, fs.CauseUndone, nil
	}
	if e.State != fs.FileRejected {
		return o, nil
	}

	list, err := f.all.outcomesOfSent(e.Event.Path)
	if at := slices.IndexFunc(list, func(o fs.Outcome) bool { return o.Call == e.ID && o.State == e.State }); at >= 0 {
		return &list[at], err
	}
	o.State, o.Event, o.Call, o.Time = e.State, nil, e.ID, e.Event.Time
	return o, err
}

// visit passes an outcome on if the reader may read its file.
func (f *follower) visit(chain []string, o *fs.Outcome) error {
	if id := eventOf(o); id != 0 {
		f.seen[id] = true
	}
	if ok, err := f.mayRead(o.Path); !ok || (o.Gone && f.q.Reader != nil) {
		return err
	}
	return f.q.Visit(chain, o)
}

func (f *follower) mayRead(p string) (bool, error) {
	if f.q.Reader == nil {
		return true, nil
	}
	_, n, err := f.readable.find(p)
	if err != nil || n == nil {
		return false, err
	}
	return f.readable.mayRead(n, MayRead)
}

// A folderCache finds many files in few folders.
type folderCache struct {
	folderWalk
	folders map[string]*walkedFolder // nil for one that the reader does not find
}

func newFolderCache(w folderWalk) *folderCache {
	return &folderCache{w, make(map[string]*walkedFolder)}
}

// find returns a nil inode if the reader finds nothing at a path.
func (c *folderCache) find(p string) (dir *walkedFolder, n *inode, err error) {
	dir, known := c.folders[dirOf(p)]
	if !known {
		if dir, err = c.resolve(dirOf(p)); err != nil {
			return nil, nil, err
		}
		c.folders[dirOf(p)] = dir
	}
	if dir == nil {
		return nil, nil, nil
	}

	var e entry
	if found, err := load(c.r, keyName(nil, tagEntry, dir.n.Ino, baseOf(p)), e.decode); err != nil || !found {
		return dir, nil, err
	}
	if n, err = getInode(c.r, e.Ino); err != nil {
		return dir, nil, dangling(err, e.Ino)
	}
	return dir, n, nil
}

// outcomesOfSent returns the states of the file at a path or, without one, of the last that arrived
// there.
func (c *folderCache) outcomesOfSent(p string) (list []fs.Outcome, err error) {
	dir, n, err := c.find(p)
	if err != nil {
		return nil, err
	}

	walk := c.folderWalk
	walk.visit = func(o *fs.Outcome) error {
		list = append(list, *o)
		return nil
	}
	if n != nil {
		err = walk.reportName(dir, baseOf(p))
		return list, err
	}

	q := newInquiry(&walk)
	for i := range c.functions {
		if !c.functions[i].selectsFile(p) {
			continue
		}
		o, err := q.outcomeOfSent(&c.functions[i], p)
		if err != nil {
			return nil, err
		}
		if o != nil {
			list = append(list, *o)
		}
	}
	return list, nil
}
