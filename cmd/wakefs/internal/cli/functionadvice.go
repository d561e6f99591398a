package cli

import (
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/script"
)

// This file words the state of a file, and what to do about it.

// causeTexts words the causes of states.
var causeTexts = map[fs.StateCause]string{
	fs.CauseWriting:     "a program has it open for writing",
	fs.CauseFolder:      "it has come in a folder, whose files are being queued",
	fs.CausePass:        "a pass has yet to reach it",
	fs.CauseSchedule:    "the next scheduled pass takes it",
	fs.CauseDropped:     "its event was dropped with `wakefs function drop` or `dismiss`",
	fs.CauseUndone:      "the call has been undone",
	fs.CauseOwn:         "the function made this change itself, and ignores its own changes (//wake:ignore own)",
	fs.CauseHidden:      "the function's owner may not list a folder on its path",
	fs.CauseMoved:       "it left the function's rules before its call",
	fs.CauseRemoved:     "it was deleted before a call had handled it",
	fs.CauseDismissed:   "it was dismissed",
	fs.CauseChanged:     "it has changed since its last call",
	fs.CauseOutdated:    "another function has made the results of its parts anew since its last call",
	fs.CauseUnfinished:  "its writer broke off, so it has not arrived",
	fs.CauseTaken:       "another function moved it away before its call",
	fs.CauseAbsent:      "the unit is done, but no file has this path, so its call may not have had this part",
	fs.CauseHalfWritten: "its call got a half-written file, such as the log of a program that was killed",
	fs.CauseHandled:     "it has arrived again unchanged, and was skipped, so that its effects happen once",

	fs.StrayLoneMate.Cause():  "the file that needs it has not arrived",
	fs.StrayLate.Cause():      "it came after the call for its folder",
	fs.StrayTemporary.Cause(): "its name looks like that of a temporary file",
	fs.StrayOtherCase.Cause(): "the rule matches it only in another case",
}

// reasonOf says why a file has its state. It is empty if the state says all.
func reasonOf(o *admin.Outcome) string {
	switch {
	case o.Late != "":
		return readable(o.Late) + " came after its call"
	case o.Cause == fs.CauseLost:
		return readable(o.Error)
	case o.Cause == fs.CauseTaken && o.Gone:
		return "another function deleted it before its call"
	case o.State == fs.FileRejected && o.Reason == fs.NotProcessed:
		return "it could not be processed; its call has the error"
	case o.Cause == fs.CauseDismissed && o.Reason != "":
		return "it was dismissed after its rejection: " + readable(o.Reason)
	case o.Cause != "":
		return causeTexts[o.Cause]
	case o.State == fs.FileRejected:
		return readable(o.Reason)
	case o.State == fs.FileFailed:
		return o.Error
	case o.State == fs.FileMissing:
		return "no call has handled it, and none is queued"
	case o.State == fs.FileUnknown:
		return "it is older than the function or its records, so it may have been handled"
	}
	return ""
}

// watchPrefix begins the name under which a durable watch has its files listed.
const watchPrefix = "watch:"

// strayAdvice says what to do about a file that has nearly woken a function.
var strayAdvice = map[fs.StateCause]string{
	fs.StrayLoneMate.Cause():  "bring that file",
	fs.StrayLate.Cause():      "write the folder's marker again",
	fs.StrayTemporary.Cause(): "rename it",
	fs.StrayOtherCase.Cause(): "rename it, or list both cases in the rule, as in *.{pdf,PDF}",
}

// nextStep says what a person can do about a file. It is empty if there is nothing to do.
func nextStep(o *admin.Outcome) string {
	event := strconv.FormatUint(uint64(o.Invocation), 10)
	retry := commandLine("function", "retry", o.Function, event)
	watch, isWatch := strings.CutPrefix(o.Function, watchPrefix)
	if isWatch {
		retry = commandLine("watch", "retry", watch, event)
	}
	orDismiss := "; or accept this: " + readable(commandLine("function", "dismiss", o.Function, o.ExactPath()))
	drop := commandLine("function", "drop", o.Function, event)
	itsCall := "its call: " + commandLine("function", "show", event)

	switch {
	case o.Unfinished:
		return "write it again, or take it as it is: " + retry
	case o.Cause == fs.CauseLost && o.Gone:
		return "to run that version, copy it back, under a free name or when the later file is done; then, or to accept the loss: " + drop
	case o.Cause == fs.CauseLost:
		return "to run it, move it back, under a free name; or accept the loss: " + drop
	case o.Cause == fs.CauseHandled && !o.Outside:
		return "to run it anyway: " + runNow(o.Function, o.ExactPath())
	case o.State == fs.FileFailed:
		return "correct the cause, and then: " + retry
	case o.State == fs.FileWaiting:
	case o.Cause == fs.CauseHalfWritten, o.Gone && o.State == fs.FileRejected:
		return itsCall
	case o.Gone, o.Cause == fs.CauseAbsent:
	case o.Superseded && o.Cause == fs.CauseUndone:
		return "a later file was sent to this path; to run this one anyway: " + runNow(o.Function, o.ExactPath()) + orDismiss
	case o.Cause == fs.CauseUndone && !o.Outside:
		return "to run it: " + commandLine("function", "run", o.Function, "--missing") + orDismiss
	case o.Superseded:
		return "a later file was sent to its first path, so no run takes this one; delete it, dismiss it, or move it back; " + itsCall
	case o.State == fs.FileRejected && o.Outside:
		return "send a corrected file to its first folder, and delete this one; " + itsCall
	case o.State == fs.FileRejected:
		return "correct it and send it again, or delete it; " + itsCall
	case o.Cause == fs.CauseTaken:
		return "add this folder to the function's rule, and then: " + commandLine("function", "run", o.Function, "--missing") + orDismiss
	case o.State == fs.FileMissing && o.Outside:
		return strayAdvice[o.Cause] + orDismiss
	case o.State == fs.FileMissing:
		return "to run it: " + commandLine("function", "run", o.Function, "--missing")
	case isWatch || o.Outside:
	case o.State == fs.FileUnknown, o.Cause == fs.CauseDropped, o.Cause == fs.CauseDismissed:
		glob := script.LiteralGlob(o.ExactPath())
		if o.Folder {
			glob += "/"
		}
		return "to run it anyway: " + commandLine("function", "run", o.Function, "--over", glob, "--state", string(o.State))
	}
	return ""
}

func runNow(function, path string) string {
	return readable(commandLine("function", "run", function, "--now", path))
}
