package dispatch

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/retry"
)

// The metadata refuses the commit of a revoked version's call; see fs.Revoke. This file ends such
// calls early, and gives their events to the live version without using an attempt.

// errRevoked is the cause with which StopRevoked cancels a call.
var errRevoked = errors.New(retry.RevokedText)

// StopRevoked stops the running calls of a function's revoked versions, on whichever node, and
// returns their number once they have ended. The fs.Revoke must have been committed.
func (d *Dispatcher) StopRevoked(ctx context.Context, trigger string) (stopped int, err error) {
	if err := d.Refresh(ctx); err != nil { // no further call starts with such a version
		return 0, err
	}
	revoked, err := d.revokedVersions(ctx, trigger)
	if err != nil {
		return 0, err
	}

	calls := d.callsOfVersions(trigger, func(version string) bool { return slices.Contains(revoked, version) })
	for c, invocations := range calls {
		// A call that has committed in time is left to record that.
		if len(registry.StillWaiting(ctx, d.o.Meta, invocations)) > 0 {
			c.cancel(errRevoked)
			stopped++
		}
	}

	for c := range calls {
		select {
		case <-c.ended:
		case <-ctx.Done():
			return stopped, ctx.Err()
		}
	}
	return stopped, nil
}

// RunningCalls returns the number of a function's running calls whose version has a prefix.
func (d *Dispatcher) RunningCalls(trigger, prefix string) int {
	return len(d.callsOfVersions(trigger, func(version string) bool { return strings.HasPrefix(version, prefix) }))
}

// callsOfVersions returns the active calls of some versions of a function, with their invocations.
func (d *Dispatcher) callsOfVersions(trigger string, wanted func(version string) bool) map[*activeCall][]fs.Invocation {
	d.mu.Lock()
	defer d.mu.Unlock()

	calls := make(map[*activeCall][]fs.Invocation)
	for _, c := range d.mu.calls {
		if c.trigger.Name == trigger && wanted(c.trigger.Version) {
			calls[c] = c.invocations
		}
	}
	return calls
}

func (d *Dispatcher) revokedVersions(ctx context.Context, trigger string) (revoked []string, err error) {
	versions, err := d.o.Meta.TriggerVersions(ctx, trigger)
	for _, v := range versions {
		if v.Revoked {
			revoked = append(revoked, v.Version)
		}
	}
	return revoked, registry.IgnoreGone(err)
}

// isRevoked reports whether the version of a call is revoked. If it is, no further call starts with
// that version.
func (d *Dispatcher) isRevoked(c *activeCall) bool {
	if context.Cause(c.ctx) == errRevoked {
		return true
	}

	// After an error the run counts as usual. Its repetitions cannot commit either.
	revoked, err := d.revokedVersions(c.ctx, c.trigger.Name)
	return err == nil && slices.Contains(revoked, c.trigger.Version) && d.Refresh(c.ctx) == nil
}
