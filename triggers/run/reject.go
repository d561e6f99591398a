package run

import (
	"cmp"
	"fmt"
	iofs "io/fs"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// rejections implements wake.Rejecter for one run of a function. It is safe for concurrent use.
type rejections struct {
	call   []fs.Invocation
	redact func(string) string

	mu      sync.Mutex     // leaf
	reasons map[int]string // by index in call
	misuse  error          // the first
}

// Reject implements wake.Rejecter. Events that the function cannot tell apart are rejected
// together.
func (r *rejections) Reject(e wake.Event, reason string) error {
	reason = clip(oneLine(r.redact(reason)), wake.MaxReason)

	r.mu.Lock()
	defer r.mu.Unlock()
	err := r.rejectLocked(&e, reason)
	r.misuse = cmp.Or(r.misuse, err)
	return err
}

func (r *rejections) rejectLocked(e *wake.Event, reason string) error {
	if e.Path == "" {
		return fmt.Errorf("reject: %w: the event has no file; return an error instead", iofs.ErrInvalid)
	}
	if reason == "" {
		return fmt.Errorf("reject %q: %w: the reason is empty; tell the sender what is wrong", e.Path, iofs.ErrInvalid)
	}

	found := false
	for i := range r.call {
		own := &r.call[i].Event
		isSameFile := own.Path == e.Path && uint64(own.Ino) == e.Ino && uint64(own.Version) == e.Version
		if isSameFile && own.Type.String() == string(e.Type) {
			r.reasons[i] = reason
			found = true
		}
	}
	if !found {
		return fmt.Errorf("reject %q: %w: it is not an event of this call; pass the handler's event unchanged",
			e.Path, iofs.ErrInvalid)
	}
	return nil
}

// state reports whether the run has rejected an event, and returns the first error of Reject.
func (r *rejections) state() (rejected bool, misuse error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.reasons) > 0, r.misuse
}

// list returns the rejections of a run that has succeeded, in the order of its events.
func (r *rejections) list(spec *script.Spec) (list []funcapi.Rejection) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.call {
		inv := &r.call[i]
		reason := r.reasons[i]
		if reason == "" && inv.Event.Path != "" && FailureOf(spec, inv) != "" {
			reason = fs.NotProcessed
		}
		if reason != "" {
			list = append(list, funcapi.Rejection{Invocation: uint64(inv.ID), Path: inv.Event.Path, Reason: reason})
		}
	}
	return list
}

// reasonsOf returns the reasons of an entry's rejections.
func reasonsOf(e *funcapi.Entry) map[fs.InvocationID]string {
	if len(e.Rejected) == 0 {
		return nil
	}

	reasons := make(map[fs.InvocationID]string, len(e.Rejected))
	for _, r := range e.Rejected {
		reasons[fs.InvocationID(r.Invocation)] = r.Reason
	}
	return reasons
}

// oneLine returns text as valid UTF-8, with one space for each series of spaces and control
// characters, and none at its ends.
func oneLine(text string) string {
	isGap := func(r rune) bool {
		return unicode.IsSpace(r) || unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)
	}
	return strings.Join(strings.FieldsFunc(strings.ToValidUTF8(text, "\uFFFD"), isGap), " ")
}

// clip cuts valid UTF-8 at a character, so that it has at most limit bytes, and marks the cut.
func clip(text string, limit int) string {
	const mark = "…"
	if len(text) <= limit {
		return text
	}

	end := limit - len(mark)
	for !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end] + mark
}
