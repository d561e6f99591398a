package fs

import (
	"context"
	"fmt"
)

// When an arrival ends for good and its file still exists, the same Tx records how. These records,
// the queue and the rules together say what has become of each file; see
// meta/internal/state/outcome.go.

// A FileState says what has become of a file at one function. The values appear in JSON.
type FileState string

// The states.
const (
	FileWaiting  FileState = "waiting"  // its call is still to come, or under way
	FileDone     FileState = "done"     // a call has committed for its present content
	FileRejected FileState = "rejected" // likewise, but the function has refused the file
	FileFailed   FileState = "failed"   // its event is a dead letter
	FileSkipped  FileState = "skipped"  // it gets no call, on purpose
	FileMissing  FileState = "missing"  // no call has handled it, and none is queued
	FileUnknown  FileState = "unknown"  // it may have been handled while nothing was recorded
)

// FileStates lists the states in the order in which they are shown.
var FileStates = []FileState{FileDone, FileWaiting, FileRejected, FileFailed, FileMissing, FileSkipped, FileUnknown}

// NeedsPerson reports whether a file stays without its results until a person acts.
func (s FileState) NeedsPerson() bool {
	return s == FileRejected || s == FileFailed || s == FileMissing
}

// A StateCause says why a file has its FileState. The values appear in JSON.
type StateCause string

// The causes.
const (
	CauseWriting  StateCause = "writing"  // waiting: a program has it open for writing
	CauseFolder   StateCause = "folder"   // waiting: it has come in a folder, and its event follows
	CausePass     StateCause = "pass"     // waiting: a pass has yet to reach it
	CauseSchedule StateCause = "schedule" // waiting: for the function's next scheduled pass

	CauseDropped StateCause = "dropped" // skipped: a person has dropped its event
	CauseOwn     StateCause = "own"     // skipped: the function has written it
	CauseHidden  StateCause = "hidden"  // skipped: the function's owner cannot find it
	CauseMoved   StateCause = "moved"   // skipped: it left the rules before its call
	CauseRemoved StateCause = "removed" // skipped: it was deleted before a call succeeded

	CauseDismissed StateCause = "dismissed" // skipped: a person has ended its alarm

	CauseUndone     StateCause = "undone"     // missing (skipped outside the rules): by an undo
	CauseChanged    StateCause = "changed"    // missing or unknown: since its last call
	CauseUnfinished StateCause = "unfinished" // missing: its writer has broken off
	CauseTaken      StateCause = "taken"      // missing: another function took it before its call
	CauseOutdated   StateCause = "outdated"   // missing: the results of its unit's parts are newer
	CauseAbsent     StateCause = "absent"     // unknown: the unit is done without this part

	CauseHalfWritten StateCause = "half-written" // done: its call got an unfinished file
	CauseHandled     StateCause = "handled"      // done: it came again unchanged, and was skipped

	CauseLost StateCause = "lost" // failed: this version was overwritten or moved away before its call
)

// Cause returns the cause of a missing file that is such a stray. A late file also makes the marker
// of its folder missing.
func (c StrayCause) Cause() StateCause { return StateCause(c) }

// An Outcome is what has become of one file, or one quiet folder, at one function.
type Outcome struct {
	Trigger string
	Path    string
	Attr    Attr
	State   FileState
	Cause   StateCause // may be empty
	Outside bool       // no rule selects its path, so a new content there gets no call

	// Event is the invocation by which the file waits or has failed, or nil.
	Event *Invocation

	// These describe the last arrival that has ended, and are zero if there is none.
	Call    InvocationID // 0 if the file was skipped without one
	Time    int64        // ns, in whole seconds
	Version string       // the beginning of the function's version
	Reason  string       // of a rejection
	// WroteNothing says that the call changed no file. Release 0.9.0 did not record that.
	WroteNothing bool
	// SentTo is the path from which the call has moved a rejected or done file out of the rules, or
	// "". A done file has none once a later file has been sent there.
	SentTo string
	// Superseded says that a later file has since been sent to that path, or to the one from which
	// an undone call had taken the file.
	Superseded bool

	// Stray is the note that makes the file missing or dismissed, or nil. For a marker, it is that
	// of a late file.
	Stray *Stray

	// These relate the outcome to a path that was asked about.
	IsHead bool // that path is another part of the unit
	Gone   bool // the file or its version is no more; Path is its last, and Attr is zero
}

// A Skip says why Requeue drops invocations whose files are to get no call.
type Skip uint8

// The reasons. The zero value records nothing, so a file that no other event covers is missing.
const (
	SkipByPerson Skip = iota + 1
	SkipOwnChange
	SkipOutOfReach // the file has left its path, or the rules
	SkipHandled    // see Repetition.Call
)

// A Repetition says why the call for an arrival would repeat effects that add up (Ack.AddsUp), or
// those of a function with EventUnhandled. It is zero if the call may run.
type Repetition struct {
	// Call has handled the present content of the file and of its whole unit.
	Call InvocationID
	// Remakes says that a further call may make the results again, if that call adds nothing up and
	// has no further step. The function's last call that added up had Ack.Remakes.
	Remakes bool
	// Used is the path of a part that such a call has used, while another part of the pair is new.
	Used string
	// Original is a file that such a call has handled, and of which this one is a copy. The two count
	// as a rename once that file is gone.
	Original Ino
	// Doubtful says that the records cannot tell, so that a person must.
	Doubtful bool
	// Undecided names the function whose next call will show whether the effects for the original of
	// this copy add up.
	Undecided string
	// Overlap is nil unless the arrival is new in part, and such a call has had the rest. It is set
	// only for a query about a call that adds up.
	Overlap *Overlap
	// OldSize is how many bytes of the arrival's own file that call has had, or 0 if that is unknown.
	OldSize int64
	// OtherVersion says that another version of the function than the live one has had old bytes
	// which OldSize does not describe.
	OtherVersion bool
}

// An Overlap has the files of an arrival that hold bytes which an earlier call has had: a file that
// has only been appended to, or the old parts of a folder with a late file. It is empty if the
// arrival is the result of a call that has had such bytes again (Ancestor.Overlaps). A Repetition
// points to it in order to stay comparable.
type Overlap []Ino

// Text says for the log why an arrival with Call is dropped.
func (r Repetition) Text() string {
	return fmt.Sprintf("the file is skipped, since invocation %d has handled this content", r.Call)
}

// RejectionsToAlarm is how many files a function must reject in a row before that needs a person.
const RejectionsToAlarm = 3

// NotProcessed is the reason for which the call for a failure rejects its file, unless it has one.
// The file's readers see it, so it has nothing of the error.
const NotProcessed = "it could not be processed; the owner of the function can see why"

// StandsForPass reports whether a waiting arrival makes the event of a pass for its file needless.
// It does not if it may be skipped as a repetition, which the event of a pass never is.
func StandsForPass(ctx context.Context, queue Invocations, trigger string, id InvocationID) (bool, error) {
	rep, err := queue.Repetition(ctx, trigger, id, true)
	return err == nil && rep.Call == 0, err
}
