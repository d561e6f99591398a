package registry

import (
	"cmp"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Registration returns the trigger that a compiled script's directives describe.
func Registration(prog *script.Program) fs.Trigger { return TriggerOf(prog.Spec) }

// TriggerOf converts a script's directives into its registration.
func TriggerOf(s *script.Spec) fs.Trigger {
	t := fs.Trigger{
		Name: s.Name, Version: s.Version, Concurrency: uint32(s.Concurrency), MaxAttempts: uint32(s.Attempts),
		Budget: BudgetOf(s.Budget),
		Settle: int64(s.Settle), Every: s.Every, Batch: uint32(s.Batch), BatchWait: int64(s.BatchWait), Idle: s.Idle,
		Order: fs.Order(max(0, slices.Index(fs.OrderNames[:], s.Order))),
	}
	for _, l := range s.Limits {
		t.Limits = append(t.Limits, LimitOf(l))
	}
	for i := range s.Rules {
		t.On = append(t.On, MatchOf(&s.Rules[i]))
	}
	DescribeUnits(&t, s)
	return t
}

func MatchOf(r *script.Rule) fs.Match {
	m := fs.Match{Globs: r.Globs, Not: r.Exclude}
	for _, e := range r.Events {
		m.Events |= fs.ParseEventType(string(e))
	}
	if r.Folder {
		m.Events |= fs.EventFolder
	}
	if r.Ready {
		m.Events |= fs.EventReady
	}
	UpgradeTemporary(&m)
	return m
}

// PassRule returns the rule with the globs of a trigger's schedule, or nil if that has none.
func PassRule(t *fs.Trigger) *fs.Match {
	for i := range t.On {
		if t.On[i].Events&fs.EventEvery != 0 {
			return &t.On[i]
		}
	}
	return nil
}

// SchedulePosition returns the last time of a trigger's schedule or, if that is later, when the
// schedule began, in ns.
func SchedulePosition(t *fs.Trigger) int64 { return max(t.Stats.Due, cmp.Or(t.EverySince, t.Deployed)) }

// LimitOf converts a script's rate limit into the form that the metadata stores.
func LimitOf(l script.Limit) fs.Limit {
	if l.CPU > 0 {
		return fs.Limit{Kind: fs.LimitCPU, Amount: int64(l.CPU), Per: int64(l.Per)}
	}
	return fs.Limit{Kind: fs.LimitCalls, Amount: int64(l.Calls), Per: int64(l.Per)}
}

// BudgetOf converts a script's budget into the form that the metadata stores.
func BudgetOf(b wake.Budget) fs.Budget {
	return fs.Budget{CPU: int64(b.CPU), Wall: int64(b.Wall), Memory: b.Memory, Read: b.Read, Write: b.Write, Ops: b.Ops}
}

func SameMatch(a, b fs.Match) bool {
	return a.Events == b.Events && slices.Equal(a.Globs, b.Globs) && slices.Equal(a.Not, b.Not)
}

// UpgradeTemporary replaces the exclusion !temporary in a rule with this release's definition, and
// reports whether that changed the rule.
func UpgradeTemporary(m *fs.Match) (changed bool) {
	for i, not := range m.Not {
		if script.ExclusionText(not) == script.ExclusionText(script.Temporary) {
			was := m.Events
			if was&fs.EventArrive != 0 {
				m.Events |= fs.EventUncovered
			}
			m.Not[i] = script.Temporary
			changed = changed || not != script.Temporary || m.Events != was || m.Doubtful != script.Doubtful
			m.Temporary = i + 1
			m.Doubtful = script.Doubtful
		}
	}
	return changed
}
