package script

import (
	"slices"

	"github.com/wakefs/wakefs/triggers/wake"
)

// Ready is the word in a rule's event list that sets Rule.Ready.
const Ready = "ready"

// WantsReady reports whether an arrival at path is only for a whole file: a rule with ready matches
// the path, and no rule with arrive does. If no rule matches, as in a run over other files, it
// reports whether the script takes arrivals only through ready.
func (s *Spec) WantsReady(path string) bool {
	if !s.hasReady() {
		return false
	}
	plain := func(r Rule) bool { return !r.Ready && slices.Contains(r.Events, wake.Arrive) }
	if !slices.ContainsFunc(s.Rules, plain) {
		return true
	}

	matched := false
	for i := range s.Rules {
		r := &s.Rules[i]
		if !r.Matches(wake.Arrive, path) {
			continue
		}
		if !r.Ready {
			return false
		}
		matched = true
	}
	return matched
}

func (s *Spec) hasReady() bool {
	return slices.ContainsFunc(s.Rules, func(r Rule) bool { return r.Ready })
}
