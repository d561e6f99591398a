package registry

import (
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// MissingMark is stored, and must not change. A line end and a refusal may follow it.
const MissingMark = "its script is missing"

// IsMissing reports whether a function is stopped because its script went missing, and none has
// been accepted since.
func IsMissing(t *fs.Trigger) bool {
	first, _, _ := strings.Cut(t.Refused, "\n")
	return first == MissingMark
}

// HasScript reports whether t.Source is the function's script, accepted or not. Otherwise that file
// is deleted, or has been moved to a place where it is none.
func HasScript(t *fs.Trigger) bool { return t.Source != 0 && t.Refused != MissingMark }

// HasRules reports whether anything can wake a function.
func HasRules(t *fs.Trigger) bool { return len(t.On) > 0 || t.Every != "" }

// IsFormerName reports whether a registration is what a rename has left of a function: a version
// without rules, which has yet to hand over what it has.
func IsFormerName(t *fs.Trigger) bool { return t.Version != "" && t.Source != 0 && !HasRules(t) }

// Renaming returns both names of the functions whose rename is under way.
func Renaming(all []fs.Trigger) (names []string) {
	for i := range all {
		if !IsFormerName(&all[i]) {
			continue
		}
		for j := range all {
			if all[j].Source == all[i].Source {
				names = append(names, all[j].Name)
			}
		}
	}
	return names
}

// Refusal returns why a function's newest save was refused, or "".
func Refusal(t *fs.Trigger) string {
	if !IsMissing(t) {
		return t.Refused
	}
	_, reason, _ := strings.Cut(t.Refused, "\n")
	return reason
}

// WithRefusal returns the Refused of t, which may be nil, after a refused save. A stopped version
// stays stopped: its script may have been removed because it does harm.
func WithRefusal(t *fs.Trigger, refused error) string {
	if t != nil && t.Version != "" && IsMissing(t) {
		return MissingMark + "\n" + refused.Error()
	}
	return refused.Error()
}

// CatchUpNote names the note that says that a function has yet to catch up. It is stored with the
// registration, and removed with the arrivals, so a failover between the two loses none.
func CatchUpNote(function string) string { return "catch-up/" + function }
