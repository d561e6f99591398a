package fs

import "strings"

// An Invocation is one event in the queue of one trigger. The Tx that makes a change queues the
// invocation, and Ack or Requeue.Drop removes it. In between, it is in one of these states:
//
//	state        reached by                           Attempt  RetryAt  Dead  Stage
//	queued       a change, Enqueue, Ack.Again         0        0        no    none
//	settling     a change, under Trigger.Settle       0        set      no    none
//	retrying     Fail                                 from 1   set      no    failed
//	given up     Fail, under //wake:failures          from 1   set      no    given-up
//	dead letter  Fail.Dead, a cycle, Undo.Replay      any      0        yes   failed, held, interrupted, overlap
//	lost         Requeue.Overtaken, under a new ID    0        0        yes   lost
//	retried      Requeue of a dead letter             0        0        no    that of the letter
//
// These are the transitions:
//
//	from                  by                             to
//	all but dead letter   Ack                            (removed)
//	all but dead letter   Ack.Again                      queued, at the next step
//	all but dead letter   Fail                           retrying, given up or dead letter
//	settling              an event that supersedes it    (removed)
//	dead letter           Requeue                        retried
//	all                   Requeue.Drop                   (removed)
//
// That an invocation runs, or waits for a file, a server or a node, is only in the leader's memory.
// Package triggers/dispatch describes the steps that lead to each transition.
type Invocation struct {
	ID      InvocationID
	Trigger string
	Event   Event
	Attempt uint32 // failed attempts so far
	RetryAt int64  // earliest time to run, in ns; with Attempt 0, the end of the settle time
	Dead    bool
	Error   string // of the last failed attempt; only for people

	// StoredStage is set together with Error. Release 0.9.0 stored none, so read it through Stage.
	StoredStage Stage `json:"stage,omitempty"`

	// These two are for an arrival that a batch has postponed.

	// Follows is the file whose deletion at Event.Path would set Deleted, or 0.
	Follows Ino `json:"-"`
	// Deleted says that an unlink at Event.Path has removed the last name of that file.
	Deleted bool `json:"-"`

	// AddedUp says that an earlier step had Ack.AddsUp.
	AddedUp bool `json:"-"`
	// Announced is zero unless a change has queued an arrival. Release 0.10.0 did not store it.
	Announced Announced `json:"-"`
	// Descent has the events whose calls have led to this one, oldest first. A function could not
	// record them, since only the Tx that queues an event knows its cause. Release 0.10.0 did not
	// store it.
	Descent []Ancestor `json:"-"`
}

// Announced is the version of a file for which an arrival was queued. The metadata compares it with
// the file if the arrival is dropped, to tell whether that version is lost.
type Announced struct {
	Content     Version // the file's DataVersion
	Overwritten Version // the last write that had destroyed bytes of an earlier version, or 0
	Tx          TxNum   // the Tx that queued the arrival, or 0 without history
	Whole       bool    // the file was closed, not empty and not unfinished

	// Indexed says that an index leads from the file to the invocation, so that Destroyed is set if
	// the file loses its last name to another file, or after it was overwritten. The file itself
	// may be gone by the time of the drop.
	Indexed, Destroyed bool

	// Mates has the versions of the file's whole mates, in an encoding of the metadata's own.
	Mates string
	// Copy is the last copy that a client has made of this version on the server, or 0. It needs
	// Indexed.
	Copy Ino
}

// A Stage says what kind of failure an invocation had last. The values are stored, and appear in
// JSON.
type Stage string

// The stages.
const (
	StageNone   Stage = ""       // nothing has failed
	StageFailed Stage = "failed" // an attempt has failed, or the event was refused or canceled
	// StageHeld is an arrival whose writer has broken off. The dispatcher drops or retries its dead
	// letter when the file changes.
	StageHeld Stage = "held"
	// StageInterrupted is an event whose input has changed between two steps. A retry of its dead
	// letter begins at the first step.
	StageInterrupted Stage = "interrupted"
	// StageOverlap is the dead letter of a call that may have added old bytes again; see Overlap. Only
	// its retry takes the file as it is.
	StageOverlap Stage = "overlap"
	// StageGivenUp is an event of a function with //wake:failures that has used up its attempts. Its
	// next call is the call for the failure.
	StageGivenUp Stage = "given-up"
	// StageLost is the dead letter of a whole version that was overwritten or moved away before its
	// call, or overwritten after a failed or undone one, at a function that removes, moves, books or
	// sends its files. It cannot be retried, and no later content supersedes it. It ends when it is
	// dropped, or when the file returns and is handled.
	StageLost Stage = "lost"
)

// Stage returns the invocation's stage, whichever release has written it.
func (i *Invocation) Stage() Stage {
	if i.StoredStage != StageNone {
		return i.StoredStage
	}
	return stageOfOlderRecord(i.Error)
}

// HasFailed reports whether the invocation has failed or been refused at its present step. A retry
// of its dead letter does not reset that.
func (i *Invocation) HasFailed() bool { return i.Stage() != StageNone }

// Settling reports whether the invocation has a settle time, and its first attempt has not ended.
func (i *Invocation) Settling() bool { return !i.Dead && i.Attempt == 0 && i.RetryAt != 0 }

// Retrying reports whether the invocation is queued again after a failed attempt. That includes one
// that is given up.
func (i *Invocation) Retrying() bool { return !i.Dead && i.Attempt > 0 }

// GivenUp reports whether the invocation's next call is the call for its failure.
func (i *Invocation) GivenUp() bool { return i.Retrying() && i.Stage() == StageGivenUp }

// Retried reports whether the invocation was a dead letter, and no attempt has ended since Requeue.
func (i *Invocation) Retried() bool { return !i.Dead && i.Attempt == 0 && i.HasFailed() }

// Held reports whether the invocation is the dead letter of a file whose writer has broken off.
func (i *Invocation) Held() bool { return i.Dead && i.Stage() == StageHeld }

// Lost reports whether the invocation is the dead letter of a version that no call has seen.
func (i *Invocation) Lost() bool { return i.Dead && i.Stage() == StageLost }

// Up to release 0.9.0, the beginning of Invocation.Error was all that told an invocation's Stage.
// Stored invocations still have these prefixes, so they must not change.
const (
	FailedForGood       = "it has failed for good: " // begins the error with StageGivenUp
	ChangedBetweenSteps = "changed between steps: "  // begins the error with StageInterrupted
	heldPrefix          = "unfinished: "
)

// ErrorPrefix returns the words with which the error of an invocation at the stage must begin.
func (s Stage) ErrorPrefix() string {
	switch s {
	case StageHeld:
		return heldPrefix
	case StageInterrupted:
		return ChangedBetweenSteps
	case StageGivenUp:
		return FailedForGood
	}
	return ""
}

// stageOfOlderRecord derives the stage of an invocation that has none stored from its error.
// Nothing else may decide by that text.
func stageOfOlderRecord(text string) Stage {
	if text == "" {
		return StageNone
	}

	for _, s := range [...]Stage{StageHeld, StageInterrupted, StageGivenUp} {
		if strings.HasPrefix(text, s.ErrorPrefix()) {
			return s
		}
	}
	return StageFailed
}
