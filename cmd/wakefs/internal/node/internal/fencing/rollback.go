package fencing

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta"
)

// ExplainRollback adds advice to an error that reports a rolled-back machine. It returns other
// errors unchanged.
func (f *Fence) ExplainRollback(err error) error {
	if e, ok := errors.AsType[*meta.RollbackError](err); ok {
		return conflictError{fmt.Errorf("%w: was this machine restored from an older image?\n"+
			"  to keep the newer metadata, stop the node there, run `wakefs recover` on it and start it; "+
			"then start this one\n"+
			"  once with --join %s --token TOKEN (from `wakefs token add --role node` there)\n"+
			"  to go back to the older metadata, stop the node there and run `wakefs recover` here", e, e.Peer)}
	}
	if e, ok := errors.AsType[*meta.ForkError](err); ok {
		return conflictError{fmt.Errorf("%w: was that machine restored from an older image?\n"+
			"  to keep what this node has, stop all other nodes and run `wakefs recover` here\n"+
			"  to discard it, move %s away and start this node once with --join %s --token TOKEN\n"+
			"  (from `wakefs token add --role node` there); it keeps its disks", e, datadir.MetaDir(f.data), e.Leader)}
	}
	return err
}

// WatchFork fences the node if its replica stops because the leader's log contradicts it. stopped
// returns the replica's error.
func (f *Fence) WatchFork(ctx context.Context, stopped func() error) {
	for fs.Sleep(ctx, fs.UntilTick(time.Second)) == nil {
		if err, ok := f.ExplainRollback(stopped()).(conflictError); ok {
			f.Trip(err)
			return
		}
	}
}
