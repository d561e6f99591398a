package node

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/stall"
)

// stallCheckEvery is how often a node checks that its writes advance.
const stallCheckEvery = 10 * time.Second

// watchWrites starts the tasks that notice and log a stall.
func (n *Node) watchWrites(context.Context) error {
	n.stripes.Waits().LogDisk = n.meta.DiskWait
	n.group.Go("the check of the metadata log", n.probeLog)
	n.group.Go("the check of the writes", n.logStalls)
	return nil
}

// probeLog waits for the metadata log now and then. So a stall shows even if all changes were
// acknowledged early, or came from other machines.
func (n *Node) probeLog(ctx context.Context) {
	waits := &n.stripes.Waits().Log
	for fs.Sleep(ctx, fs.UntilTick(stallCheckEvery)) == nil {
		waits.Begin()
		waits.End(n.meta.Drain(ctx) == nil) // the status has other reports for a log that fails
	}
}

// logStalls logs when a stall begins, changes its cause, and ends.
func (n *Node) logStalls(ctx context.Context) {
	var last stall.Stall
	for fs.Sleep(ctx, fs.UntilTick(stallCheckEvery)) == nil {
		now := n.stripes.Waits().Stall()
		switch now.Cause {
		case last.Cause:
		case "":
			n.log.Warn("the node's writes no longer wait")
		default:
			n.log.Warn("the node's writes do not advance: they wait for "+now.Cause+"; "+now.Advice, "waited", now.For)
		}
		last = now
	}
}
