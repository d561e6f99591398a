package fs

import "strings"

// This file keeps the names of earlier releases compiling, and their invocations readable.

// Up to release 0.9.0, the beginning of Invocation.Error was all that told an invocation's Stage.
// Nodes of those releases still go by these prefixes, so they must not change.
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

// MountSession is how the names of the sessions of mounts begin.
//
// Deprecated: Use SessionMount.Name and ParseSessionName.
const MountSession = mountTag

// Keeps reports whether the session caches what it reads.
//
// Deprecated: Use s.Kind().Caches().
func (s *SessionInfo) Keeps() bool { return s.Kind().Caches() }

// GrowStack does nothing. Growing a goroutine's stack in one step saves only 3 % of the CPU time of
// small requests.
//
// Deprecated: Remove the call.
func GrowStack() {}

const (
	// Deprecated: Use LeaseTTL.
	KeepFor = LeaseTTL
	// Deprecated: Use LeaseExpiry.
	KeptFor = LeaseExpiry
	// Deprecated: Use MaxLeased.
	MostKept = MaxLeased
)

// Twin reports whether two events describe the same change under different hard links.
//
// Deprecated: Use Supersedes.
func (e *Event) Twin(o *Event) bool { return e.Ino == o.Ino && e.Time == o.Time && e.Path != o.Path }
