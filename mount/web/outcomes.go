package web

import (
	"cmp"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// Whoever may read a file learns what has become of it at each function: the function's name, the
// state, the time, the reason of a rejection, and the results that the reader may read. Only the
// function's owner, viewers and administrators learn the error of a failed call.

// A fileOutcome is what one function has made of one file, as one user may see it.
type fileOutcome struct {
	Path     string
	Function string
	Own      bool // the user may see the function
	State    fs.FileState
	Time     time.Time
	Call     fs.InvocationID // 0 if there is none

	outcomeWords
	Reason string // of a rejection
	Error  string // empty unless Own
}

// outcomeWords describe a state to somebody who knows nothing of functions.
type outcomeWords struct {
	Label  string
	Lead   string // the function's name completes it
	Note   string // may be empty
	Advice string // likewise
}

var stateWords = map[fs.FileState]outcomeWords{
	fs.FileWaiting:  {Label: "waiting", Lead: "Waiting to be processed by"},
	fs.FileDone:     {Label: "done", Lead: "Processed by"},
	fs.FileRejected: {Label: "rejected", Lead: "Rejected by", Advice: "Correct the file, and upload it again."},
	fs.FileFailed: {
		Label: "failed", Lead: "Could not be processed by",
		Advice: "The function's owner or an administrator can see why, and try it again.",
	},
	fs.FileMissing: {
		Label: "not processed", Lead: "Not processed by",
		Advice: "Upload it again, or ask the function's owner to run it.",
	},
	fs.FileSkipped: {Label: "skipped", Lead: "Skipped by"},
	fs.FileUnknown: {Label: "unknown", Lead: "It is not known whether it has been processed by"},
}

var causeNotes = map[fs.StateCause]string{
	fs.CauseWriting:    "It is still being written.",
	fs.CauseSchedule:   "The function takes it at its next scheduled time.",
	fs.CauseDropped:    "Somebody has taken it out of the queue.",
	fs.CauseUndone:     "Its processing has been undone.",
	fs.CauseHidden:     "The function's owner may not open its folder.",
	fs.CauseChanged:    "It has changed since it was processed.",
	fs.CauseUnfinished: "Its upload broke off.",
}

func wordsFor(o *admin.Outcome, own bool) outcomeWords {
	w, known := stateWords[o.State]
	if !known { // it is a later release's
		w = stateWords[fs.FileUnknown]
	}
	w.Note = causeNotes[o.Cause]

	switch {
	case o.Running:
		w.Label, w.Lead = "in progress", "Being processed by"
	case o.Cause == fs.CauseOwn:
		w.Label, w.Lead = "result", "Written by"
	case o.Unfinished || o.Cause == fs.CauseUnfinished:
		w.Note, w.Advice = causeNotes[fs.CauseUnfinished], "Upload it again."
	case o.State == fs.FileRejected && o.Outside:
		w.Advice = "Upload a corrected file to the folder that this one came from, and delete this one. " +
			"A new version in this folder is not processed."
	case o.State == fs.FileFailed && own:
		w.Advice = "You can try it again on the function's page."
	}
	return w
}

// Why returns the one line that says most about the state. It may be empty.
func (o *fileOutcome) Why() string { return cmp.Or(sentence(o.Reason), o.Note, o.Error, o.Advice) }

// Tone returns the class of the label.
func (o *fileOutcome) Tone() string {
	switch {
	case o.State.NeedsPerson():
		return "bad"
	case o.State == fs.FileDone:
		return "ok"
	}
	return ""
}

// byUrgency decides which of a file's states its row shows.
var byUrgency = []fs.FileState{
	fs.FileRejected, fs.FileFailed, fs.FileMissing, fs.FileWaiting, fs.FileDone, fs.FileUnknown, fs.FileSkipped,
}

func compareUrgency(a, b fileOutcome) int {
	return cmp.Compare(slices.Index(byUrgency, a.State), slices.Index(byUrgency, b.State))
}

// describe returns the outcome of a file that the user may read.
func (u *user) describe(from *admin.Outcome, own bool) fileOutcome {
	o := fileOutcome{
		Path: from.ExactPath(), Function: from.Function, Own: own, State: from.State, Time: from.Time.UTC(),
		Call: from.Invocation, outcomeWords: wordsFor(from, own), Reason: from.Reason,
	}
	if own {
		o.Error = u.withoutHidden(from.Error)
	}
	return o
}

func (r *request) folderRequest(dir string) admin.FolderRequest {
	q := admin.FolderRequest{Folder: []byte(dir)}
	if !r.user.Viewer() {
		q.Reader = &r.user.files.Cred
	}
	return q
}

// An asideFolder has rejected files that a function has moved out of the folder of a page.
type asideFolder struct {
	Path  string
	Files int
}

// asideOf returns those that the user finds, and in which she may read such files.
func (r *request) asideOf(dir string) (list []asideFolder, err error) {
	found, err := call(r, admin.ListAside, r.folderRequest(dir))
	for _, f := range found {
		if p := string(f.Folder); r.finds(p) {
			list = append(list, asideFolder{p, f.NeedPerson})
		}
	}
	return list, unlessUnsupported(err)
}

// askFolder asks about those of the names that the user may read, or about the whole folder. The
// caller must have checked a key's grant. A leader of release 0.8.0 knows no outcomes.
func (r *request) askFolder(dir string, names []string) (admin.FolderOutcomes, error) {
	q := r.folderRequest(dir)
	for _, name := range names {
		q.Names = append(q.Names, []byte(name))
	}
	return call(r, admin.ShowFolder, q)
}

// outcomes returns what has become of those files of a folder that the user may read, in the order
// of the names. The caller must have found the names with the user's rights.
func (r *request) outcomes(dir string, names ...string) (list []fileOutcome, err error) {
	if len(names) == 0 {
		return nil, nil
	}

	found, err := r.askFolder(dir, names)
	if half := len(names) / 2; fs.KindOf(err) == fs.KindTooBig && half > 0 {
		if list, err = r.outcomes(dir, names[:half]...); err != nil {
			return nil, err
		}
		rest, err := r.outcomes(dir, names[half:]...)
		return append(list, rest...), err
	}
	if err != nil || len(found.Files) == 0 {
		return nil, err
	}

	functions, err := r.functions()
	own := make(map[string]bool, len(functions))
	for i := range functions {
		own[functions[i].Name] = true
	}
	for i := range found.Files {
		o := &found.Files[i]
		list = append(list, r.user.describe(o, own[o.Function]))
	}
	return list, err
}

// mostUrgent keeps one outcome of each file. Those of a file must follow each other.
func mostUrgent(list []fileOutcome) (kept []fileOutcome) {
	for _, o := range list {
		last := len(kept) - 1
		switch {
		case last < 0 || kept[last].Path != o.Path:
			kept = append(kept, o)
		case compareUrgency(o, kept[last]) < 0:
			kept[last] = o
		}
	}
	return kept
}

// unlessUnsupported drops the error of a leader of release 0.8.0.
func unlessUnsupported(err error) error {
	if fs.KindOf(err) == fs.KindUnsupported {
		return nil
	}
	return err
}
