package run

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// dropRepetitions is for a call whose effects add up, and are all in its transaction. It drops the
// arrivals of files that an earlier call has handled without showing such effects, as the one that
// has created a program's table. The call must then end with a conflict, and runs again if it has
// other events.
func (a *attempt) dropRepetitions(ctx context.Context) (dropped bool, err error) {
	meta := a.runner.o.Meta
	drop := &fs.Requeue{Drop: true, Skip: fs.SkipHandled, Overtaken: true, MayConsume: true}
	for i := range a.call {
		inv := &a.call[i]
		if e := &inv.Event; e.Type != fs.EventArrive || e.Pass != 0 || e.Step != 0 {
			continue
		}

		rep, err := meta.Repetition(ctx, inv.Trigger, inv.ID, true)
		if fs.KindOf(err) == fs.KindUnsupported { // the leader has release 0.10.0
			return false, nil
		}
		if err != nil {
			return false, err
		}
		if rep.Call != 0 {
			drop.IDs = append(drop.IDs, inv.ID)
			a.entry.Error = rep.Text()
		}
	}
	if len(drop.IDs) == 0 {
		return false, nil
	}

	_, err = meta.Propose(ctx, &fs.Tx{Time: a.runner.o.Clock(), Ops: []fs.Op{drop}}, fs.Accepted)
	return true, err
}
