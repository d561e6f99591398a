package history

import (
	"cmp"
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
	"github.com/wakefs/wakefs/meta/state"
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

// notePause keeps a gap open for as long as no undo records are made. Only the last such gap
// stays: an undo that reaches back to an earlier one includes it.
func (k *Keeper) notePause(ctx context.Context) error {
	var op *fs.PutNote
	err := k.host.Read(func(r kv.Reader) error {
		c, err := state.GetCounters(r)
		if err != nil {
			return err
		}
		list, err := state.Gaps(r)
		open := slices.ContainsFunc(list, func(g state.Gap) bool { return g.Until == state.StillOpen })
		recording := c.History.Mode == fs.HistoryOn
		if err != nil || open != recording {
			return err
		}
		pause := state.Gap{Kind: state.NotRecorded, Path: "/", Until: state.StillOpen}
		if recording {
			pause.Until = k.cfg.Clock()
		}
		list = slices.DeleteFunc(list, func(g state.Gap) bool { return g.Kind == state.NotRecorded })
		op, err = state.PutGaps(r, append(list, pause))
		return err
	})
	if err == nil && op != nil {
		_, err = k.commit(ctx, false, op)
	}
	return err
}
