package console

import (
	"cmp"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// Whoever may read a file learns what has become of it at each function: the function's name, the
// state, the time, the reason of a rejection, and the results that the reader may read. Only the
// function's owner, viewers and administrators learn the error of a failed call.

// A fileOutcome is what one function has made of one file, as one user may see it.
type fileOutcome struct {
	Path      string
	Function  string
	Own       bool // the user may see the function
	State     fs.FileState
	Time      time.Time
	Call      fs.InvocationID // 0 if there is none
	CanRun    bool            // a run by its state would take it
	Dismissed bool            // or its event was dropped, which is how a failed file is dismissed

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
	fs.FileRejected: {Label: "rejected", Lead: "Rejected by", Advice: "Correct the file, and upload it again. If it is not needed, delete it or move it away."},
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
	fs.CauseOutdated:   "Its parts have been processed again since it was.",
	fs.CauseChanged:    "It has changed since it was processed.",
	fs.CauseUnfinished: "Its upload broke off.",
	fs.CauseMoved:      "It was moved away before its turn.",
	fs.CauseDismissed:  "Somebody has decided that it needs no attention.",
	fs.CauseTaken:      "Another function moved it here before its turn.",

	fs.CauseHalfWritten: "The run got a half-written file, such as the log of a program that was killed.",
	fs.CauseHandled:     "It came again unchanged, and was not processed a second time.",
	fs.CauseLost:        "It was moved here before its turn.",

	fs.StrayLoneMate.Cause():  "The file that it belongs to has not arrived.",
	fs.StrayLate.Cause():      "A file came after its folder had been processed.",
	fs.StrayTemporary.Cause(): "Its name looks like that of a temporary file.",
	fs.StrayOtherCase.Cause(): "Its name differs from the function's rule in upper and lower case.",
}

// causeAdvice replaces the advice for a missing file that another upload would not help.
var causeAdvice = map[fs.StateCause]string{
	fs.CauseTaken:             "Ask the function's owner whether it is needed.",
	fs.StrayLoneMate.Cause():  "Upload that file, or delete this one.",
	fs.StrayLate.Cause():      "Upload the file that marks the folder as complete again.",
	fs.StrayTemporary.Cause(): "Rename it, or delete it.",
	fs.StrayOtherCase.Cause(): "Rename it, or ask the function's owner to change the rule.",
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
	case o.Cause == fs.CauseLost:
		w.Label, w.Lead = stateWords[fs.FileMissing].Label, stateWords[fs.FileMissing].Lead
		w.Advice = "Move it back, or ask the function's owner whether it is needed."
	case o.Superseded:
		w.Advice = "A later file was sent under its name. If that replaces this one, delete this one."
	case o.State == fs.FileRejected && o.Outside:
		w.Advice = "Upload a corrected file to the folder that this one came from, and delete this one. " +
			"A new version in this folder is not processed."
	case o.State == fs.FileFailed && own:
		w.Advice = "You can try it again on the function's page."
	case o.State == fs.FileMissing && own && !o.Outside:
		w.Advice = "You can run it from the list of files that need attention."
	case o.State == fs.FileMissing:
		w.Advice = cmp.Or(causeAdvice[o.Cause], w.Advice)
	}
	return w
}

// Why returns the one line that says most about the state. It may be empty.
func (o *fileOutcome) Why() string { return cmp.Or(sentence(o.Reason), o.Note, o.Error, o.Advice) }

// Seen returns the sight of one verdict on one version of the file.
func (o fileOutcome) Seen() sight { return sightOf(o.Function, o.State, o.Call, o.Reason) }

// OffersRun reports whether an author may run the function on this file again.
func (o fileOutcome) OffersRun() bool {
	return o.Own && o.CanRun && (o.State.NeedsPerson() || o.Dismissed)
}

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
func (r *request) describe(from *admin.Outcome, own bool) fileOutcome {
	o := fileOutcome{
		Path: from.ExactPath(), Function: from.Function, Own: own, State: from.State, Time: from.Time.UTC(),
		Call: from.Invocation, outcomeWords: wordsFor(from, own), Reason: from.Reason,
		CanRun:    !from.Unfinished && from.Cause != fs.CauseLost && !from.Superseded && (!from.Outside || from.SentTo != ""),
		Dismissed: from.Cause == fs.CauseDismissed || from.Cause == fs.CauseDropped,
	}
	if own {
		o.Error = r.user.withoutHidden(from.Error)
	}
	if own && o.Reason == fs.NotProcessed {
		o.Reason = "it could not be processed; the function's log has the error"
	}

	inFolder := func(p string) string { return strings.TrimPrefix(p, strings.TrimSuffix(path.Dir(from.Path), "/")+"/") }
	switch w := from.Wait; {
	case from.Late != "" && r.mayName(from.Late, from, false):
		o.Note = inFolder(from.Late) + " came after this folder had been processed."
	case w.Cause == wait.Stage:
		o.Note = "It waits for an earlier stage to finish."
	case w.Cause == wait.FailedStage && w.Detail == string(fs.FileSkipped) && r.mayName(w.Path, from, false):
		o.Note = "It waits until " + w.Path + " is deleted, which was made from a part that the delivery no longer has."
	case w.Cause == wait.FailedStage && w.Detail == string(fs.FileUnknown) && r.mayName(w.Path, from, false):
		o.Note = "It waits for " + inFolder(w.Path) + ", which is not complete."
	case w.Cause == wait.FailedStage && r.mayName(w.Path, from, false):
		o.Note = "It waits for " + inFolder(w.Path) + ", which could not be processed."
	case w.Cause == wait.FailedStage:
		o.Note = "It waits for another file, which could not be processed."
	case w.Cause == wait.CopiedFile:
		o.Note = "It waits, since it is a copy of a file that has been processed already."
	case !w.Cause.OfFile() || w.Own:
	case !r.mayName(w.Path, from, w.Cause == wait.MissingFile):
		o.Note = "It waits for another file."
	case w.Cause == wait.MissingFile:
		o.Note = "It waits for " + inFolder(w.Path) + ", which has not arrived."
	case w.Cause == wait.UsedFile:
		o.Note = "It waits for a new " + inFolder(w.Path) + ", since the present one has been processed already."
	default:
		o.Note = "It waits until " + inFolder(w.Path) + " is complete."
	}
	return o
}

// describeAll is describe for a list.
func (r *request) describeAll(found []admin.Outcome) (list []fileOutcome, err error) {
	if len(found) == 0 {
		return nil, nil
	}

	functions, err := r.functions()
	own := make(map[string]bool, len(functions))
	for i := range functions {
		own[functions[i].Name] = true
	}
	for i := range found {
		list = append(list, r.describe(&found[i], own[found[i].Function]))
	}
	return list, err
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
	return list, err
}

// outcomes returns what has become of those files of a folder that the user may read, in the order
// of the names. The caller must have found the names with the user's rights.
func (r *request) outcomes(dir string, names ...string) (list []fileOutcome, err error) {
	if len(names) == 0 {
		return nil, nil
	}

	q := r.folderRequest(dir)
	for _, name := range names {
		q.Names = append(q.Names, []byte(name))
	}

	found, err := call(r, admin.ShowFolder, q)
	if half := len(names) / 2; fs.KindOf(err) == fs.KindTooBig && half > 0 {
		if list, err = r.outcomes(dir, names[:half]...); err != nil {
			return nil, err
		}
		rest, err := r.outcomes(dir, names[half:]...)
		return append(list, rest...), err
	}
	if err != nil {
		return nil, err
	}
	return r.describeAll(found.Files)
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
