package triggers

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/registry"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// IsMissing reports whether a function is stopped because its script went missing, and none has
// been accepted since.
func IsMissing(t *fs.Trigger) bool { return registry.IsMissing(t) }

// HasScript reports whether t.Source is the function's script, accepted or not.
func HasScript(t *fs.Trigger) bool { return registry.HasScript(t) }

// Refusal returns why a function's newest save was refused, or "".
func Refusal(t *fs.Trigger) string { return registry.Refusal(t) }

// Accounts knows the users of the console.
type Accounts = registry.Accounts

// DropWaiting drops a trigger's waiting invocations in batches, and returns their number.
func DropWaiting(ctx context.Context, m fs.Meta, trigger string, clock func() int64) (n uint64, err error) {
	return registry.DropWaiting(ctx, m, trigger, clock)
}

// RuleTexts formats what wakes a trigger, in the syntax of the directives.
func RuleTexts(t *fs.Trigger) (rules []string) { return registry.RuleTexts(t) }

// Registration returns the trigger that a compiled script's directives describe.
func Registration(prog *script.Program) fs.Trigger { return registry.Registration(prog) }

// LimitOf converts a script's rate limit into the form that the metadata stores.
func LimitOf(l script.Limit) fs.Limit { return registry.LimitOf(l) }

// BudgetOf converts a script's budget into the form that the metadata stores.
func BudgetOf(b wake.Budget) fs.Budget { return registry.BudgetOf(b) }

// IsWatch reports whether a trigger name is that of a watch.
func IsWatch(trigger string) bool { return registry.IsWatch(trigger) }

// NamedWatch returns the name that a user gave to a watch, and false for any other registration.
func NamedWatch(t *fs.Trigger) (name string, ok bool) { return registry.NamedWatch(t) }
