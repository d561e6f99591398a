package console

import (
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// The top of a file's page: what has become of it, its results, and where it has gone.

// How many results of a call a page links, and how many of its changes are tried for that.
const maxResults, maxTried = 8, 32

// A fileResult is an outcome with the files that its call has written.
type fileResult struct {
	fileOutcome
	Wrote []string // those that the user may read
	More  bool

	Dismissable bool // it needs a person, and the user may end that
	Runnable    bool // the user may run the function on it again

	Stages []stageRow // what has become of them
}

// A fileMove says that a function has moved a file away.
type fileMove struct {
	Function string
	Time     time.Time
	To       string // empty if the user cannot find it there
}

// addResults adds what has become of the file at p, which the user must be able to read.
func (d *fileData) addResults(r *request, p string) error {
	list, err := r.outcomes(path.Dir(p), path.Base(p))
	if err != nil {
		return err
	}

	slices.SortStableFunc(list, compareUrgency)
	for _, o := range list {
		d.Results = append(d.Results, fileResult{
			fileOutcome: o, Runnable: o.OffersRun() && r.user.Author(),
			Dismissable: o.State.NeedsPerson() && o.Own && r.user.Author(),
		})
		if o.State != fs.FileDone && o.State != fs.FileRejected {
			continue
		}
		changes, err := r.changesOf(o.Function, o.Call)
		if err != nil {
			return err
		}
		d.Results[len(d.Results)-1].addWritten(r, changes)
	}
	return d.addStages(r, p)
}

func (res *fileResult) addWritten(r *request, changes []admin.PathChange) {
	// A batch has the results of other files too, so those that are named after this one go first.
	stem, _, _ := strings.Cut(path.Base(res.Path), ".")
	var named, others []string
	for _, c := range changes {
		switch {
		case c.Kind == changeRemoved || c.Path == res.Path:
		case strings.Contains(c.Path, "/"+stem+".") || strings.Contains(c.Path+"/", "/"+stem+"/"):
			named = append(named, c.Path)
		default:
			others = append(others, c.Path)
		}
	}

	tried := append(named, others...)
	res.Wrote = r.readable(tried[:min(len(tried), maxTried)])
	res.More = len(res.Wrote) > maxResults
	res.Wrote = res.Wrote[:min(len(res.Wrote), maxResults)]
}

// readable returns the paths of the files that the user may read now.
func (r *request) readable(paths []string) (kept []string) {
	for _, p := range paths {
		if path.IsAbs(p) && r.user.files.CheckRead(r.Context(), p) == nil {
			kept = append(kept, p)
		}
	}
	return kept
}

// changeRemoved is a value of admin.PathChange.Kind.
const changeRemoved = "removed"

// maxRemembered bounds the calls whose changes a stream keeps. Each has one response.
const maxRemembered = 8

// changesOf returns the first changes of a call that has committed. If history does not have it,
// they are the written files that the log remembers, without a Kind. The user may not be allowed to
// see them.
func (r *request) changesOf(function string, id fs.InvocationID) ([]admin.PathChange, error) {
	if changes, known := r.memory.changes[id]; known || id == 0 {
		return changes, nil
	}

	c, err := call(r, admin.ShowCall, admin.CallRequest{Invocation: uint64(id)})
	if fs.KindOf(err) == fs.KindNotFound {
		return r.loggedChangesOf(function, id)
	}
	if err != nil {
		return nil, err
	}

	if r.memory.changes == nil || len(r.memory.changes) == maxRemembered {
		r.memory.changes = map[fs.InvocationID][]admin.PathChange{}
	}
	r.memory.changes[id] = c.Changes
	return c.Changes, nil
}

func (r *request) loggedChangesOf(function string, id fs.InvocationID) (changes []admin.PathChange, err error) {
	entries, err := r.attemptsOf(function, id)
	for i := range entries {
		for _, p := range entries[i].Wrote {
			changes = append(changes, admin.PathChange{Path: p})
		}
	}
	return changes, err
}

// attemptsOf returns the newest log entries of a call. It leaves out summaries, which the
// function's owner can edit; see admin.Recent.
func (r *request) attemptsOf(function string, id fs.InvocationID) ([]admin.Entry, error) {
	q := admin.RecentRequest{Trigger: function, Invocation: uint64(id), Last: historyVersions}
	recent, err := call(r, admin.ShowRecent, q)
	return slices.DeleteFunc(recent.Entries, func(e admin.Entry) bool { return e.Version == "" }), err
}

// addMove finds out whether a function has moved the last file of a path away, and adds what has
// become of it.
func (d *fileData) addMove(r *request) error {
	move, id, err := d.lastCall(r)
	if err != nil || id == 0 {
		return err
	}
	changes, err := r.changesOf(move.Function, id)
	if err != nil {
		return err
	}

	if i := slices.IndexFunc(changes, func(c admin.PathChange) bool { return c.From == d.Path }); i >= 0 {
		d.Move = &move
		if r.user.files.CheckRead(r.Context(), changes[i].Path) != nil {
			return nil
		}
		move.To = changes[i].Path
	} else if move.To, err = r.findInput(id, changes); err != nil || move.To == "" {
		return err
	}

	d.Move = &move
	return d.addResults(r, move.To)
}

// lastCall returns the call that has ended the newest version of a path that is gone. If history
// has no version, it is the last call in the log. id is 0 if there is none.
func (d *fileData) lastCall(r *request) (move fileMove, id fs.InvocationID, err error) {
	if v := d.newestVersion(); v != nil {
		if v.End == nil {
			return move, 0, nil
		}
		return fileMove{Function: v.End.Trigger, Time: v.End.Time}, fs.InvocationID(v.End.Invocation), nil
	}
	if d.hasVersions { // the user may not read them
		return move, 0, nil
	}

	recent, err := call(r, admin.ShowRecent, admin.RecentRequest{Path: []byte(d.Path), Last: historyVersions})
	for _, e := range recent.Entries {
		if e.Event == fs.EventArrive.String() {
			return fileMove{Function: e.Trigger, Time: e.Time}, invocationFor(&e, d.Path), nil
		}
	}
	return move, 0, err
}

// findInput returns the changed path whose file has been the input of a call, or "". That finds a
// move that has replaced another file, and one that only the log remembers.
func (r *request) findInput(id fs.InvocationID, changes []admin.PathChange) (string, error) {
	for _, c := range changes[:min(len(changes), maxTried)] {
		if len(r.readable([]string{c.Path})) == 0 {
			continue
		}
		list, err := r.outcomes(path.Dir(c.Path), path.Base(c.Path))
		if err != nil {
			return "", err
		}
		if slices.ContainsFunc(list, func(o fileOutcome) bool { return o.Call == id }) {
			return c.Path, nil
		}
	}
	return "", nil
}
