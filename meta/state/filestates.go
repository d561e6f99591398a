package state

import (
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
)

// This file decides the state of one file at one function; filewalk.go finds the files. The first
// row that fits decides:
//
//	waiting                  an arrival is queued, or the expansion of a folder above it
//	failed                   it has a dead letter, and no later call has handled its content
//	unknown                  a part of its unit may have changed under other rules
//	done, rejected, skipped  a record covers its content
//	unknown                  no rule selects it, and it has changed since its record
//	skipped                  the function's owner cannot find it
//	waiting                  it is being written, or a schedule selects it
//	missing                  it has an outdated record, or the ledger accounts for it
//	unknown                  otherwise

// An audited function is one whose files are judged.
type audited struct {
	subscriber
	ledger
}

// auditedFunctions returns the live triggers that keep selects.
func auditedFunctions(r kv.Reader, keep func(*fs.Trigger) bool) (list []audited, err error) {
	triggers, err := Triggers(r)
	if err != nil {
		return nil, err
	}

	for i := range triggers {
		tr := &triggers[i]
		if tr.Version == "" || !keep(tr) {
			continue
		}
		var s stats
		if _, err := load(r, keyString(nil, tagStats, tr.Name), s.decode); err != nil {
			return nil, err
		}
		list = append(list, audited{subscriberOf(tr), s.ledger})
	}
	return list, nil
}

// selectsFile reports whether a rule for arrivals, or a schedule, selects a path.
func (w *subscriber) selectsFile(path string) bool {
	return !isSilent(path) && (w.matches(fs.EventArrive, path) || w.matches(fs.EventEvery, path))
}

// selectsFolder reports whether the folder at a path is a quiet folder.
func (w *subscriber) selectsFolder(path string) bool {
	if !w.hasFolders || isSilent(path+"/") {
		return false
	}
	folder, _ := w.quietFolderOf(path + "/")
	return folder == path
}

// A place is a folder as one function sees it.
type place struct {
	path     string
	mayEnter bool           // the function's owner can find it, and look up names in it
	mayList  bool           // and can list them
	moved    *fs.Invocation // the pending expansion of this folder, or of one above it
}

// finds reports whether a function's owner can find a path in the folder; see visible.go.
func (in *place) finds(f *audited, path string) bool {
	return in.mayEnter && (in.mayList || f.spells(path))
}

// A judge reads the states of files from one view.
type judge struct {
	r     kv.Reader
	queue *QueueIndex
}

// enter returns the place of a folder, given that of its parent, which is nil for the root.
func (j *judge) enter(f *audited, parent *place, dir *inode, path string) (place, error) {
	at := place{path: path, mayEnter: true, mayList: true}
	if parent != nil {
		at.moved = parent.moved
		at.mayEnter = parent.finds(f, path)
	}

	if f.restricted && at.mayEnter {
		var err error
		if at.mayEnter, err = j.permits(&f.owner, dir, MayExec); err != nil {
			return at, err
		}
		if at.mayList, err = j.permits(&f.owner, dir, MayExec|MayRead); err != nil {
			return at, err
		}
	}

	events, err := j.queue.events(j.r, dir.Ino)
	for i := range events {
		if inv := &events[i]; inv.Trigger == f.name && inv.Event.Type == fs.EventFolder {
			at.moved = inv
		}
	}
	return at, err
}

func (j *judge) permits(cred *fs.Cred, n *inode, mask uint32) (bool, error) {
	err := Access(j.r, &n.Attr, cred, mask)
	if fs.KindOf(err) == fs.KindAccess {
		return false, nil
	}
	return err == nil, err
}

// A candidate is an inode at a path, with all that is stored about it.
type candidate struct {
	n        *inode
	path     string
	outcomes outcomes
	events   []fs.Invocation
	selected bool // a rule is known to select it
}

func (j *judge) candidateOf(n *inode, path string) (c candidate, err error) {
	c = candidate{n: n, path: path}
	if c.outcomes, err = getOutcomes(j.r, n.Ino); err != nil {
		return c, err
	}
	c.events, err = j.queue.events(j.r, n.Ino)
	return c, err
}

// arrivals returns a function's oldest pending arrival of the file and its newest dead letter.
// Either may be nil.
func (c *candidate) arrivals(trigger string) (pending, letter *fs.Invocation) {
	for i := range c.events {
		switch inv := &c.events[i]; {
		case inv.Trigger != trigger || inv.Event.Type != fs.EventArrive:
		case inv.Dead:
			letter = inv
		case pending == nil:
			pending = inv
		}
	}
	return pending, letter
}

// outcomeOf returns what has become of a file. Its State is empty if the function has nothing to do
// with the file.
func (j *judge) outcomeOf(f *audited, in *place, c *candidate) (fs.Outcome, error) {
	o := fs.Outcome{Trigger: f.name, Path: c.path, Attr: c.n.Attr}
	last := c.outcomes.of(f.id)
	if last != nil {
		o.Call = last.call
		o.Time = last.time * int64(time.Second)
		o.Version = last.version
	}

	selected := c.selected || (c.n.IsRegular() && f.selectsFile(c.path)) || (c.n.IsDir() && f.selectsFolder(c.path))
	o.Outside = !selected
	covered := last.coversContent(c.n)
	pending, letter := c.arrivals(f.name)
	switch {
	case pending != nil:
		o.State = fs.FileWaiting
		o.Event = pending
	case selected && in.moved != nil && !in.moved.Dead:
		o.State = fs.FileWaiting
		o.Cause = fs.CauseFolder
	case letter != nil && !(covered && last.call > letter.ID):
		o.State = fs.FileFailed
		o.Event = letter
	case covered:
		last.describe(&o)
		if selected && o.Time < f.rulesChanged {
			return o, j.doubtUnit(f, c, &o)
		}
	case selected && in.moved != nil:
		o.State = fs.FileFailed
		o.Event = in.moved
	case selected:
		return o, j.judgeUnhandled(f, in, c.n, last != nil, &o)
	case last != nil:
		o.State = fs.FileUnknown
		o.Cause = fs.CauseChanged
	}
	return o, nil
}

// describe sets the state of a file whose content the outcome covers.
func (o *outcome) describe(to *fs.Outcome) {
	to.State = fs.FileSkipped
	switch {
	case o.undone || o.verdict == verdictUndone:
		to.Cause = fs.CauseUndone
	case o.verdict == verdictDone:
		to.State = fs.FileDone
	case o.verdict == verdictRejected:
		to.State = fs.FileRejected
		to.Reason = o.reason
	case o.verdict == verdictDropped:
		to.Cause = fs.CauseDropped
	case o.verdict == verdictOwn:
		to.Cause = fs.CauseOwn
	default: // a later release's
		to.State = fs.FileUnknown
	}
}

// judgeUnhandled sets the state of a file that a rule selects, and whose content has neither an
// event nor a record. changed says that an earlier content has a record.
func (j *judge) judgeUnhandled(f *audited, in *place, n *inode, changed bool, o *fs.Outcome) error {
	var p parts
	if err := j.examine(f, n, o.Path, &p); err != nil || !p.any {
		return err
	}

	switch {
	case !in.finds(f, o.Path):
		o.State = fs.FileSkipped
		o.Cause = fs.CauseHidden
	case p.writing:
		o.State = fs.FileWaiting
		o.Cause = fs.CauseWriting
	case n.IsRegular() && !f.matches(fs.EventArrive, o.Path):
		o.State = fs.FileWaiting
		o.Cause = fs.CauseSchedule
	case !changed && !f.accountsFor(n):
		o.State = fs.FileUnknown
	case p.unfinished:
		o.State = fs.FileMissing
		o.Cause = fs.CauseUnfinished
	case changed:
		o.State = fs.FileMissing
		o.Cause = fs.CauseChanged
	default:
		o.State = fs.FileMissing
	}
	return nil
}

// doubtUnit makes a unit unknown if one of its parts seems to have been written after its record.
// The record covers only the head, and only times can tell, which are too weak a reason for a run.
func (j *judge) doubtUnit(f *audited, c *candidate, o *fs.Outcome) error {
	var p parts
	if c.n.IsDir() {
		if err := j.examine(f, c.n, c.path, &p); err != nil {
			return err
		}
	}
	for _, n := range f.needs {
		mate, err := Resolve(j.r, f.matePath(n, c.path))
		if kind := fs.KindOf(err); err != nil && kind != fs.KindNotFound && kind != fs.KindNotDir {
			return err
		}
		p.written = max(p.written, writtenAt(&mate))
	}

	if p.written >= o.Time+int64(time.Second) {
		o.State = fs.FileUnknown
		o.Cause = fs.CauseChanged
		o.Reason = ""
	}
	return nil
}

// writtenAt estimates when a file got its content. Programs set Mtime, and chmod changes Ctime.
func writtenAt(a *fs.Attr) int64 { return max(a.Btime, min(a.Mtime, a.Ctime)) }

// parts sums up a file, or the files of a quiet folder.
type parts struct {
	any, writing, unfinished bool
	written                  int64 // the latest writtenAt
}

// examine adds a file, or the files below a folder that would make it arrive, to p.
func (j *judge) examine(f *audited, n *inode, path string, p *parts) error {
	if n.IsDir() {
		return j.eachEntry(n.Ino, func(name string, e *entry) error {
			part := below(path, name)
			folder, temporary := f.quietFolderOf(part)
			if e.Type != fs.ModeDir && (e.Type != fs.ModeRegular || folder == "" || temporary) {
				return nil
			}

			child, err := getInode(j.r, e.Ino)
			if err != nil {
				return dangling(err, e.Ino)
			}
			return j.examine(f, child, part, p)
		})
	}

	p.any = true
	p.written = max(p.written, writtenAt(&n.Attr))
	writing, err := Writing(j.r, n.Ino)
	p.writing = p.writing || writing
	if err != nil || n.Xattrs == 0 {
		return err
	}

	mark, _, err := j.r.Get(keyName(nil, tagXattr, n.Ino, fs.UnfinishedXattr))
	if err != nil {
		return storage(err)
	}
	_, marked := fs.WhyUnfinished(&n.Attr, mark)
	p.unfinished = p.unfinished || marked
	return nil
}

// eachEntry visits the entries of a directory, in the order of their names.
func (j *judge) eachEntry(dir fs.Ino, visit func(name string, e *entry) error) error {
	return scan(j.r, key1(nil, tagEntry, dir), key1(nil, tagEntry, dir+1), false, func(k, v []byte) (bool, error) {
		var e entry
		if err := parse(k, v, e.decode); err != nil {
			return false, err
		}
		return true, visit(string(k[9:]), &e)
	})
}

// maySelectBelow reports whether a rule for arrivals, or a schedule, could select something in or
// below a folder.
func (w *subscriber) maySelectBelow(dir string) bool {
	return !isSilent(dir+"/") && slices.ContainsFunc(w.on, func(p pattern) bool {
		return p.types&(fs.EventArrive|fs.EventEvery) != 0 && mayBeBelow(p.globs, dir)
	})
}
