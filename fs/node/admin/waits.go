package admin

import "strings"

// The metadata keeps only the text of a dead letter, and the leader reports a wait as a sentence.
// This file is the one place that tells their kinds from those texts.

// Unfinished reports whether the event is a dead letter because the writer of its file broke off.
func (i Invocation) Unfinished() bool { return i.Dead && strings.HasPrefix(i.Error, "unfinished: ") }

// WaitsForFile reports whether its longest wait is for a file to arrive or to become whole. Waits
// then has the path, and no text of the function's.
func (f *Function) WaitsForFile() bool {
	return strings.HasPrefix(f.Waits, `it waits for "/`) || strings.HasPrefix(f.Waits, `it waits until "/`)
}

// WaitsForLock reports whether its longest wait is for a file that one of its programs wants to
// write, and that is locked on a mount. Waits then has the path.
func (f *Function) WaitsForLock() bool {
	return strings.HasPrefix(f.Waits, `"/`) && strings.HasSuffix(f.Waits, "until that has closed or unlocked it")
}
