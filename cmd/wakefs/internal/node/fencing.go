package node

import (
	"errors"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/fencing"
)

// ErrRemoved reports that the node was removed from its cluster.
var ErrRemoved = fencing.ErrRemoved

// PastError reports that the node is fenced because the cluster has moved on to a later generation
// of the metadata.
type PastError fencing.SupersededError

func (e *PastError) Error() string { return (*fencing.SupersededError)(e).Error() }

// publicError lets errors.As find a *PastError in place of the internal type.
type publicError struct{ error }

func (e publicError) Unwrap() error { return e.error }

func (e publicError) As(target any) bool {
	past, wanted := target.(**PastError)
	superseded, found := errors.AsType[*fencing.SupersededError](e.error)
	if wanted && found {
		*past = (*PastError)(superseded)
	}
	return wanted && found
}

// exportPast wraps err in a publicError if it reports a superseded generation.
func exportPast(err error) error {
	if _, ok := errors.AsType[*fencing.SupersededError](err); ok {
		return publicError{err}
	}
	return err
}

// FencingReason returns err if it reports that the node is fenced, so that a restart would not
// help, and nil otherwise.
func FencingReason(err error) error {
	if _, ok := errors.AsType[*PastError](err); ok {
		return err
	}
	return fencing.Reason(err)
}

// Fenced returns a channel that is closed when the node is fenced. The caller should then close
// the node.
func (n *Node) Fenced() <-chan struct{} { return n.fence.Done() }

// FencingReason waits until the node is fenced and returns the reason.
func (n *Node) FencingReason() error { return exportPast(n.fence.Err()) }
