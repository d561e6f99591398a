package state

import (
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// An inquiry finds what has become of the file that was last sent to a path. Each function reports
// the first of these that has a state:
//
//  1. the file at the path;
//  2. the head of a unit of which the path is a part;
//  3. if the path has no file, the one that last arrived there or at its head, wherever it is now;
//  4. if that has been deleted, its events, and else the record of its path (outcome_sentpaths.go).
//
// The versions that were lost at the path come before that.
type inquiry struct {
	*folderWalk
	at     map[string][]fs.Outcome // of all functions, by path
	trails map[string]*trail       // by their first paths
}

func newInquiry(w *folderWalk) *inquiry {
	return &inquiry{folderWalk: w, at: make(map[string][]fs.Outcome), trails: make(map[string]*trail)}
}

func (q *inquiry) run(p string) error {
	_, ino, err := entryAt(q.r, p)
	if err != nil {
		return err
	}

	for i := range q.functions {
		f := &q.functions[i]
		if q.q.Reader == nil { // nobody may read a version that is gone
			if err := q.visitLostAt(f, p, q.visit); err != nil {
				return err
			}
		}

		o, err := q.outcomeAt(f, p)
		if err == nil && o == nil {
			o, err = q.outcomeOfHead(f, p)
		}
		if err == nil && o == nil && ino == 0 {
			o, err = q.outcomeOfSent(f, p)
		}
		if err == nil && o != nil && o.IsHead && ino == 0 {
			err = q.doubtPart(f, p, o)
		}
		if err == nil && o != nil {
			err = q.visit(o)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// doubtPart makes a path without a file unknown, unless the unit that is done has had this part. A
// call needs each mate that has its own name, and any other part must have moved with the unit.
func (q *inquiry) doubtPart(f *audited, p string, o *fs.Outcome) error {
	if o.State != fs.FileDone {
		return nil
	}
	from, err := formerHead(q.r, f, p)
	if err != nil || (from != p && slices.ContainsFunc(f.needs, func(n need) bool { return f.matePath(n, from) == p })) {
		return err
	}

	to := o.Path
	if !f.hasFolders {
		from, to = dirOf(from), dirOf(to)
	}
	_, moved, err := entryAt(q.r, to+strings.TrimPrefix(p, from))
	if moved == 0 || o.Gone {
		o.State, o.Cause = fs.FileUnknown, fs.CauseAbsent
	}
	return err
}

// outcomeAt returns the outcome of the file at a path, or nil.
func (q *inquiry) outcomeAt(f *audited, p string) (*fs.Outcome, error) {
	list, known := q.at[p]
	if !known {
		one := *q.folderWalk
		one.visit = func(o *fs.Outcome) error {
			list = append(list, *o)
			return nil
		}

		dir, err := one.resolve(dirOf(p))
		if err == nil && dir != nil {
			err = one.reportName(dir, baseOf(p))
		}
		if err != nil {
			return nil, err
		}
		q.at[p] = list
	}

	if i := slices.IndexFunc(list, func(o fs.Outcome) bool { return o.Trigger == f.name }); i >= 0 {
		o := list[i]
		return &o, nil
	}
	return nil, nil
}

// outcomeOfHead returns that of the nearest head of which a path is a part, or nil. The unit may
// have been moved out of the rules.
func (q *inquiry) outcomeOfHead(f *audited, p string) (*fs.Outcome, error) {
	hasParts := f.hasFolders || f.needsFolder || len(f.needs) > 0
	if !hasParts || (f.excludes(p) && len(f.needs) == 0 && f.near(fs.EventArrive, p)) {
		return nil, nil
	}

	for dir := p; ; dir = dirOf(dir) {
		heads, err := q.headsIn(f, dir, p)
		for i := 0; i < len(heads) && err == nil; i++ {
			var o *fs.Outcome
			if o, err = q.outcomeAt(f, heads[i]); o != nil && (o.Stray == nil || !o.Outside) {
				o.IsHead = true
				return o, nil
			}
		}
		if err != nil || dir == "/" {
			return nil, err
		}
	}
}

// headsIn returns the paths in a folder, or of that folder, whose units would have the part p.
func (q *inquiry) headsIn(f *audited, dir, p string) (heads []string, err error) {
	_, ino, err := entryAt(q.r, dir)
	if err != nil || ino == 0 {
		return nil, err
	}
	if f.hasFolders && dir != p && dir != "/" {
		heads = append(heads, dir)
	}

	var patterns, beginnings []string
	if f.needsFolder {
		patterns, beginnings = f.markerNames()
	}
	for _, n := range f.needs {
		beginnings = append(beginnings, f.beginningsOf(n, n.valuesIn(strings.TrimPrefix(p[len(dir):], "/")))...)
	}

	names, err := filesBeginning(q.r, ino, beginnings)
	for _, name := range names {
		head := below(dir, name)
		isMarker := slices.ContainsFunc(patterns, func(g string) bool { return doublestar.MatchUnvalidated(g, name) })
		needsPart := slices.ContainsFunc(f.needs, func(n need) bool { return Within(p, f.matePath(n, head)) })
		if head != p && (isMarker || needsPart) {
			heads = append(heads, head)
		}
	}
	return heads, err
}

// outcomeOfSent returns that of the last file that arrived at a path which has none, or nil.
func (q *inquiry) outcomeOfSent(f *audited, p string) (*fs.Outcome, error) {
	head, err := formerHead(q.r, f, p)
	if err != nil {
		return nil, err
	}
	t, err := q.trailFrom(head)
	if err != nil {
		return nil, err
	}

	var o *fs.Outcome
	if t.now != "" {
		o, err = q.outcomeAt(f, t.now)
	}
	if err == nil && o == nil && q.q.Reader == nil { // nobody may read a deleted file
		o, err = q.outcomeOnTrail(f, t)
	}
	if o != nil {
		o.IsHead = head != p
	}
	return o, err
}

// formerHead returns the path of the head of which a path was a part, or else that path.
func formerHead(r kv.Reader, f *audited, p string) (string, error) {
	if folder, _ := f.quietFolderOf(p); folder != "" {
		return folder, nil
	}
	if !f.needsFolder && len(f.needs) == 0 {
		return p, nil
	}

	for part := p; part != "/"; part = dirOf(part) {
		x, err := f.sentAt(r, part)
		switch {
		case err != nil || (x != nil && x.head == "") || (part == p && f.selectsFile(p)):
			return p, err
		case x != nil:
			return x.head, nil
		}
	}
	return p, nil
}

// A trail has the paths at which one file has arrived, as calls have moved it on.
type trail struct {
	stops []stop
	now   string // its present path, or "" if it has been deleted
}

type stop struct {
	path string
	ino  fs.Ino // a call may move a file as a copy
}

func (q *inquiry) trailFrom(p string) (*trail, error) {
	if t := q.trails[p]; t != nil {
		return t, nil
	}
	t := new(trail)
	q.trails[p] = t

	ino, err := q.lastArrivalAt(p)
	if err != nil || ino == 0 {
		return t, err
	}

	at := stop{p, ino}
	for len(t.stops) <= fs.MaxChain && !slices.Contains(t.stops, at) {
		t.stops = append(t.stops, at)
		next, removed, err := q.nextStop(at)
		if err != nil || removed {
			return t, err
		}
		at = next
	}
	t.now, err = q.pathOf(at)
	return t, err
}

// lastArrivalAt returns the inode that has last arrived at a path for any function, or 0.
func (q *inquiry) lastArrivalAt(p string) (ino fs.Ino, err error) {
	newest := fs.InvocationID(0)
	inv, err := q.queue.newestAt(q.r, p)
	if inv != nil {
		newest, ino = inv.ID, inv.Event.Ino
	}

	for i := 0; i < len(q.functions) && err == nil; i++ {
		var x *sent
		if x, err = q.functions[i].sentAt(q.r, p); x != nil && x.ino != 0 && x.event > newest {
			newest, ino = x.event, x.ino
		}
	}
	return ino, err
}

// nextStop returns where a call has left the file of a stop. That is the same stop if none has
// moved or replaced the file.
func (q *inquiry) nextStop(at stop) (next stop, removed bool, err error) {
	next, newest := at, fs.InvocationID(0)
	for i := range q.functions {
		x, err := q.functions[i].sentAt(q.r, at.path)
		if err != nil {
			return at, false, err
		}
		hasActed := x != nil && x.ino == at.ino && (x.removed || x.now != "" || (x.nowIno != 0 && x.nowIno != at.ino))
		if !hasActed || x.event < newest {
			continue
		}

		next, removed, newest = stop{at.path, x.nowIno}, x.removed, x.event
		if x.now != "" {
			next.path = x.now
		}
	}
	return next, removed, nil
}

// pathOf returns the present path of the file of a stop, or "".
func (q *inquiry) pathOf(at stop) (string, error) {
	name, ino, err := entryAt(q.r, at.path)
	if err != nil || ino == at.ino {
		return at.path, err
	}

	n, err := getInode(q.r, at.ino)
	if unlessNotFound(err) != nil {
		return "", err
	}
	if err != nil || n.Nlink == 0 {
		return q.pathOfEdited(at.path, ino)
	}

	// If two names have had their own records, the file has not moved from one to the other.
	list, err := getOutcomes(q.r, n.Ino)
	isOtherName := slices.ContainsFunc(list, func(o outcome) bool {
		now := list.of(o.ledger, n, nameIn{n.Parent, n.Name}.link())
		return o.link == name.link() && now != nil && now.link != o.link
	})
	if err != nil || isOtherName {
		return "", err
	}
	return Path(q.r, n.Ino)
}

// pathOfEdited returns a path if its inode, which may be 0, has inherited a rejection, and else "".
func (q *inquiry) pathOfEdited(p string, ino fs.Ino) (string, error) {
	list, err := getOutcomes(q.r, ino)
	if !slices.ContainsFunc(list, func(o outcome) bool { return o.verdict == verdictRejected && o.covers == 0 }) {
		return "", err
	}
	return p, err
}

// outcomeOnTrail returns the outcome of a file that has no state at a present path, or nil.
func (q *inquiry) outcomeOnTrail(f *audited, t *trail) (*fs.Outcome, error) {
	for _, at := range slices.Backward(t.stops) {
		o := &fs.Outcome{Trigger: f.name, Path: at.path, Outside: true, Gone: true}
		events, err := q.queue.events(q.r, at.ino)
		if err != nil {
			return nil, err
		}
		x, err := f.sentAt(q.r, at.path)
		if err != nil {
			return nil, err
		}

		events = slices.DeleteFunc(events, func(inv fs.Invocation) bool { return inv.Event.Path != at.path || inv.Lost() })
		switch pending, letter := arrivals(events, f.name); {
		case pending != nil:
			o.State, o.Event = fs.FileWaiting, pending
		case letter != nil && (x == nil || x.event < letter.ID):
			o.State, o.Event = fs.FileFailed, letter
		case x != nil && x.ino == at.ino:
			return o, q.describeSent(f, x, o)
		default:
			continue
		}
		return o, nil
	}
	return nil, nil
}

// describeSent sets the state of a deleted file by the record of its path.
func (q *inquiry) describeSent(f *audited, x *sent, o *fs.Outcome) error {
	end := &x.end
	list, err := getOutcomes(q.r, x.nowIno)
	if i := slices.IndexFunc(list, func(o outcome) bool { return o.ledger == f.id && o.call == end.call }); i >= 0 && end.call != 0 {
		end = &list[i]
	}

	end.describeCall(o)
	end.describe(o)
	switch {
	case end.verdict != verdictMissed:
	case end.marks&markTaken != 0:
		o.State, o.Cause = fs.FileMissing, fs.CauseTaken
	default:
		o.State, o.Cause = fs.FileSkipped, fs.CauseRemoved
	}
	return err
}
