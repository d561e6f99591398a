package triggers

import (
	"context"
	"log/slog"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/deploy"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch"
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

// DropWaiting drops a trigger's waiting invocations in batches, and returns their number. Their
// files count as skipped.
func DropWaiting(ctx context.Context, m fs.Meta, trigger string, clock func() int64) (n uint64, err error) {
	return registry.SkipWaiting(ctx, m, trigger, clock)
}

// Selects reports whether a version may get an event: one of its rules must select the file, unless
// a person has named it.
func Selects(t *fs.Trigger, e *fs.Event) bool { return registry.Selects(t, e) }

// CountUnselected counts the waiting events of a function that the version t would not get.
func CountUnselected(ctx context.Context, m fs.Meta, t *fs.Trigger) (uint64, error) {
	return registry.CountUnselected(ctx, m, t)
}

// SchedulePosition returns the time after which a function's schedule runs next, in ns.
func SchedulePosition(t *fs.Trigger) int64 { return registry.SchedulePosition(t) }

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

// ErrNoBuild is the error for a build that is not stored, or not whole.
var ErrNoBuild = deploy.ErrNoBuild

// A Deployer makes the scripts in Dir live as they are saved.
type Deployer = deploy.Deployer

// NewDeployer returns a Deployer; call Run to start it.
func NewDeployer(
	c *client.Client, pool Pool, runs *Dispatcher, output *Log, clock func() int64, log *slog.Logger,
) *Deployer {
	return deploy.NewDeployer(c, pool, dispatch.DeployerView{Dispatcher: runs}, output, clock, log)
}

// RefusedAttr is the extended attribute that holds the reason why a script was refused.
const RefusedAttr = deploy.RefusedAttr

// PublishedAttr is the extended attribute that marks a script as published from the host folder in
// its value.
const PublishedAttr = deploy.PublishedAttr

// A Publisher copies the functions in a host folder into Dir whenever they are saved, for users who
// edit them in a checkout.
type Publisher = deploy.Publisher

// NewPublisher returns a Publisher for the folder host.
func NewPublisher(c *client.Client, host string, owner fs.Cred, log *slog.Logger) (*Publisher, error) {
	return deploy.NewPublisher(c, host, owner, log)
}

// LabelNote names the note with the label under which a function was applied.
func LabelNote(function string) string { return deploy.LabelNote(function) }

// Removal returns the operations that remove the files of the function whose script is at main.
func Removal(ctx context.Context, c *client.Client, main string) ([]fs.Op, error) {
	return deploy.Removal(ctx, c, main)
}

// Rights says as whom a script runs when it is saved.
type Rights = deploy.Rights

// CheckAuthors says why a file cannot be part of a user's function: it is another user's, or the
// wrong users may write it.
func CheckAuthors(
	ctx context.Context, meta fs.Meta, user uint32, path string, a fs.Attr,
) (refused string, err error) {
	return deploy.CheckAuthors(ctx, meta, user, path, a)
}

// A RightsChange is a live function whose next save would have other rights.
type RightsChange = deploy.RightsChange

// Dir is the folder whose scripts are live.
const Dir = deploy.Dir

// IsScript reports whether a file with this name is the source of a function.
func IsScript(name string) bool { return deploy.IsScript(name) }

// IsMain reports whether the script at p makes its folder a function of several files.
func IsMain(p string) bool { return deploy.IsMain(p) }

// Rollback returns the registration of t with an older version, whose source is src, made live.
func Rollback(t *fs.Trigger, version string, src []byte, now int64) (fs.Trigger, error) {
	return deploy.Rollback(t, version, src, now)
}

// MayRollBack returns KindPermission if a version of t would run with rights that the user who
// saved it does not have.
func MayRollBack(t *fs.Trigger, v *fs.TriggerVersion) error { return deploy.MayRollBack(t, v) }
