package registry

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// DropAtOnce is how many invocations one Tx drops. It blocks other writers for a few milliseconds.
const DropAtOnce = 1000

// Reassign moves a trigger's waiting invocations and dead letters to another trigger, in batches.
func Reassign(ctx context.Context, m fs.Meta, trigger, to string, clock func() int64) error {
	for _, read := range []func(after fs.InvocationID) ([]fs.Invocation, error){
		func(after fs.InvocationID) ([]fs.Invocation, error) {
			return m.Waiting(ctx, trigger, after, DropAtOnce, false)
		},
		func(after fs.InvocationID) ([]fs.Invocation, error) {
			return m.DeadLetters(ctx, trigger, after, DropAtOnce)
		},
	} {
		for after := fs.InvocationID(0); ; {
			page, err := read(after)
			if err != nil {
				return err
			}
			if len(page) == 0 {
				break
			}
			op := &fs.Requeue{To: to}
			for i := range page {
				after = page[i].ID
				op.IDs = append(op.IDs, after)
			}
			if _, err := m.Propose(ctx, &fs.Tx{Time: clock(), Ops: []fs.Op{op}}, fs.Committed); err != nil {
				return err
			}
		}
	}
	return nil
}

// DropWaiting drops a trigger's waiting invocations in batches, and returns their number. Calls
// that are already running will have no effect.
func DropWaiting(ctx context.Context, m fs.Meta, trigger string, clock func() int64) (n uint64, err error) {
	return dropWaiting(ctx, m, trigger, clock, 0)
}

// SkipWaiting is DropWaiting for a person: their files count as skipped.
func SkipWaiting(ctx context.Context, m fs.Meta, trigger string, clock func() int64) (n uint64, err error) {
	return dropWaiting(ctx, m, trigger, clock, fs.SkipByPerson)
}

func dropWaiting(ctx context.Context, m fs.Meta, trigger string, clock func() int64, why fs.Skip) (n uint64, err error) {
	for after := fs.InvocationID(0); ; {
		page, err := m.Waiting(ctx, trigger, after, DropAtOnce, false)
		if err != nil || len(page) == 0 {
			return n, err
		}
		op := &fs.Requeue{Drop: true, Skip: why}
		for i := range page {
			after = page[i].ID
			op.IDs = append(op.IDs, after)
		}
		res, err := m.Propose(ctx, &fs.Tx{Time: clock(), Ops: []fs.Op{op}}, fs.Committed)
		if err != nil {
			return n, err
		}
		n += res.Ops[0].ID
	}
}

// EachWaiting calls do for a trigger's waiting invocations with IDs above after, in order.
func EachWaiting(ctx context.Context, m fs.Meta, trigger string, after fs.InvocationID, do func(*fs.Invocation)) error {
	for {
		page, err := m.Waiting(ctx, trigger, after, DropAtOnce, false)
		if err != nil {
			return err
		}
		for i := range page {
			after = page[i].ID
			do(&page[i])
		}
		if len(page) < DropAtOnce {
			return nil
		}
	}
}

// StillWaiting returns the invocations of a call that are still queued. One that has gone on to a
// later step or attempt is returned in its new state: a former leader's failure can commit late.
func StillWaiting(ctx context.Context, m fs.Meta, call []fs.Invocation) []fs.Invocation {
	var left []fs.Invocation
	for _, inv := range call {
		now, err := m.Invocation(ctx, inv.ID)
		if (err == nil && now.Dead) || fs.KindOf(err) == fs.KindNotFound {
			continue
		}
		if err == nil && (now.Event.Step > inv.Event.Step || now.Attempt != inv.Attempt) {
			inv = now
		}
		left = append(left, inv) // after a read error, the next try finds out
	}
	return left
}

func IgnoreGone(err error) error {
	if fs.KindOf(err) == fs.KindNotFound {
		return nil
	}
	return err
}
