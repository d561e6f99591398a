package registry

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
)

// DescribeUnits adds to a function's rules what the metadata needs to find its units and strays.
// The rules must have passed UpgradeTemporary.
func DescribeUnits(t *fs.Trigger, s *script.Spec) {
	for i := range t.On {
		m := &t.On[i]
		if m.Temporary != 0 {
			m.Guessed = script.Guessed
		}
		if m.Events&fs.EventReady != 0 {
			m.Needs = s.Needs
		}
		if s.IgnoreOwn && s.Settle > 0 {
			m.Events |= fs.EventForeign
		}
		if s.IgnoreHandled && m.Events&fs.EventArrive != 0 {
			m.Events |= fs.EventUnhandled
		}
	}
}

// LacksUnits reports whether another release has stored a function's rules, so that they need
// DescribeUnits. The rules must have passed UpgradeTemporary.
func LacksUnits(t *fs.Trigger) bool {
	outdated := func(m fs.Match) bool { return m.Temporary != 0 && m.Guessed != script.Guessed }
	return !IsRegisteredWatch(t) && slices.ContainsFunc(t.On, outdated)
}
