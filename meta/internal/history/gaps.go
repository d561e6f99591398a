package history

import (
	"cmp"
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// noteLoss returns the operation that adds holds to the gaps in history, if they make any.
func (k *Keeper) noteLoss(holds []fs.TxNum) (ops []fs.Op, err error) {
	var lost []state.Gap
	err = k.host.Read(func(r kv.Reader) error {
		for _, num := range holds {
			h, err := state.GetHold(r, num)
			if err != nil {
				return err
			}
			if g, ok := h.Gap(); ok {
				lost = append(lost, g)
			}
		}
		if len(lost) == 0 {
			return nil
		}
		list, err := state.Gaps(r)
		op, failed := state.PutGaps(r, append(list, lost...))
		ops = []fs.Op{op}
		return cmp.Or(err, failed)
	})
	return ops, err
}

// SetMode sets the mode of history. The same Tx opens or closes the gap, so that an undo which
// follows at once knows what history lacks. KindConflict if the mode or the gaps have changed.
func (k *Keeper) SetMode(ctx context.Context, op *fs.SetHistory) error {
	var ops []fs.Op
	err := k.host.Read(func(r kv.Reader) (err error) {
		ops, err = k.pauseOps(r, op.Mode)
		return err
	})
	if err == nil {
		_, err = k.commit(ctx, false, append(ops, op)...)
	}
	return err
}

// notePause corrects the gap if the mode was set without it, as release 0.4.0 did.
func (k *Keeper) notePause(ctx context.Context) error {
	var ops []fs.Op
	err := k.host.Read(func(r kv.Reader) error {
		c, err := state.GetCounters(r)
		if err == nil {
			ops, err = k.pauseOps(r, c.History.Mode)
		}
		return err
	})
	if err == nil && ops != nil {
		_, err = k.commit(ctx, false, ops...)
	}
	return err
}

// pauseOps returns the operation, if any, that keeps a gap open for as long as no undo records are
// made. Only the last such gap stays: an undo that reaches back to an earlier one includes it.
func (k *Keeper) pauseOps(r kv.Reader, mode fs.HistoryMode) ([]fs.Op, error) {
	list, err := state.Gaps(r)
	open := slices.ContainsFunc(list, func(g state.Gap) bool { return g.Until == state.StillOpen })
	recording := mode == fs.HistoryOn
	if err != nil || open != recording {
		return nil, err
	}
	pause := state.Gap{Kind: state.NotRecorded, Path: "/", Until: state.StillOpen}
	if recording {
		pause.Until = k.cfg.Clock()
	}
	list = slices.DeleteFunc(list, func(g state.Gap) bool { return g.Kind == state.NotRecorded })
	op, err := state.PutGaps(r, append(list, pause))
	return []fs.Op{op}, err
}
