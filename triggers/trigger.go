package triggers

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Registration returns the trigger that a compiled script's directives describe.
func Registration(prog *script.Program) fs.Trigger { return triggerOf(prog.Spec) }

// triggerOf converts a script's directives into its registration.
func triggerOf(s *script.Spec) fs.Trigger {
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
		t.On = append(t.On, matchOf(&s.Rules[i]))
	}
	return t
}

func matchOf(r *script.Rule) fs.Match {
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
	upgradeTemporary(&m)
	return m
}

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

func sameMatch(a, b fs.Match) bool {
	return a.Events == b.Events && slices.Equal(a.Globs, b.Globs) && slices.Equal(a.Not, b.Not)
}
