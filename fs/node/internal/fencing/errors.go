package fencing

import (
	"errors"
	"fmt"
)

// ErrRemoved reports that the node was removed from its cluster.
var ErrRemoved = errors.New("this node was taken out of the file system (wakefs node remove): its data directory and disks may be deleted")

// SupersededError reports that the cluster has moved on to a later generation of the metadata.
type SupersededError struct {
	data, at   string
	unverified bool // see trust.Successor
}

func (e *SupersededError) Error() string {
	if e.unverified {
		return e.claim() + "\n  that node has other keys than this one, so its claim cannot be verified: " +
			"if nobody has run `wakefs restore`, find out what listens at " + e.at
	}
	return e.claim()
}

func (e *SupersededError) claim() string {
	return fmt.Sprintf("the file system goes on without the metadata in %s: the node at %s has other metadata of it (wakefs restore, wakefs recover)\n"+
		"  to bring this node back with what is on its disks, run `wakefs token --role node` there, and start it once with --join %[2]s --token TOKEN\n"+
		"  if this is the metadata to keep, stop the node there, and start this one again", e.data, e.at)
}

// Reason returns err if it reports that the node is fenced, and nil otherwise.
func Reason(err error) error {
	var past *SupersededError
	switch {
	case errors.As(err, &past), errors.As(err, new(conflictError)):
		return err // keep the joined error about the token
	case errors.Is(err, ErrRemoved):
		return err // keep the joined error about deleting the keys
	}
	return nil
}

// conflictError reports that this node and another cannot both run, so the operator must choose.
type conflictError struct{ error }

func (e conflictError) Unwrap() error { return e.error }
