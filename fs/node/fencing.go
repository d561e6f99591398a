package node

import (
	"github.com/wakefs/wakefs/fs/node/internal/fencing"
)

// ErrRemoved reports that the node was removed from its cluster.
var ErrRemoved = fencing.ErrRemoved

// PastError reports that the node is fenced because the cluster has moved on to a later generation
// of the metadata.
type PastError = fencing.PastError

// Gone returns err if it reports that the node is fenced, so that a restart would not help, and
// nil otherwise.
func Gone(err error) error { return fencing.Reason(err) }

// Removed returns a channel that is closed when the node is fenced. The caller should then close
// the node.
func (n *Node) Removed() <-chan struct{} { return n.fence.Done() }

// Why waits until the node is fenced and returns the reason.
func (n *Node) Why() error { return n.fence.Err() }
