package api

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/script"
)

// replayFor returns what an undo needs to know of the functions whose calls it replays.
func (h *undoHandlers) replayFor(ctx context.Context, q *admin.UndoRequest) *meta.UndoReplay {
	known := map[[2]string]string{}
	replay := &meta.UndoReplay{Refusal: func(trigger, version string) (why string, err error) {
		key := [2]string{trigger, version}
		why, ok := known[key]
		if !ok {
			why, err = h.replayRefusal(ctx, q, trigger, version)
			known[key] = why
		}
		return why, err
	}}

	if !q.DryRun {
		replay.Await = func(trigger string, first, last fs.InvocationID) error {
			return h.awaitTurn(ctx, trigger, first, last)
		}
	}
	return replay
}

// replayRefusal returns why a call of a version may not be replayed, or "". History does not say
// which calls have used the network, so all count that were allowed to.
func (h *undoHandlers) replayRefusal(ctx context.Context, q *admin.UndoRequest, trigger, version string) (string, error) {
	t, err := h.triggers.find(ctx, trigger)
	switch {
	case fs.KindOf(err) == fs.KindNotFound || err == nil && (t.Version == "" || registry.IsMissing(&t)):
		return "its function is gone", nil
	case err != nil:
		return "", err
	case trigger == q.Trigger && strings.HasPrefix(t.Version, q.Version):
		return "the version to be undone is live, and would run it", nil
	}

	src, err := h.triggers.session.TriggerSource(ctx, trigger, version)
	if fs.KindOf(err) == fs.KindNotFound {
		return "its version is gone, and may have used the network", nil
	}
	if err != nil {
		return "", err
	}
	prog, err := script.Load(trigger, src)
	if err != nil {
		return "its version no longer compiles, and may have used the network", nil
	}
	if len(prog.Spec.HTTP)+len(prog.Spec.TCP) > 0 {
		return "it may have used the network", nil
	}
	return "", nil
}

// A replayed event is checked after firstTurnPoll, and then ever more rarely, up to lastTurnPoll.
const (
	firstTurnPoll = time.Millisecond
	lastTurnPoll  = 200 * time.Millisecond
)

// awaitTurn returns when the first attempt of some invocations has ended, or their function cannot
// run.
func (h *undoHandlers) awaitTurn(ctx context.Context, trigger string, first, last fs.InvocationID) error {
	isUntried := func(inv fs.Invocation) bool { return inv.ID <= last && inv.Attempt == 0 }
	for pause := firstTurnPoll; ; pause = min(2*pause, lastTurnPoll) {
		waiting, err := h.triggers.session.Waiting(ctx, trigger, first-1, int(last-first)+1, false)
		if err != nil || !slices.ContainsFunc(waiting, isUntried) {
			return err
		}
		t, err := h.triggers.find(ctx, trigger)
		if err != nil || t.Disabled || registry.IsMissing(&t) {
			return err
		}
		if err := fs.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}
