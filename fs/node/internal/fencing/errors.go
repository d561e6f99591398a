package fencing

import (
	"errors"
	"fmt"
)

// ErrRemoved says that the others do not let this node in any more.
var ErrRemoved = errors.New("this node was taken out of the file system (wakefs node remove): its data directory and disks may be deleted")

// PastError says that the file system has gone on without a node's metadata.
type PastError struct {
	data, at   string
	unverified bool // see trust.Successor
}

func (e *PastError) Error() string {
	if e.unverified {
		return e.claim() + "\n  that node has other keys than this one, so its claim cannot be verified: " +
			"if nobody has run `wakefs restore`, find out what listens at " + e.at
	}
	return e.claim()
}

func (e *PastError) claim() string {
	return fmt.Sprintf("the file system goes on without the metadata in %s: the node at %s has other metadata of it (wakefs restore, wakefs recover)\n"+
		"  to bring this node back with what is on its disks, run `wakefs token --role node` there, and start it once with --join %[2]s --token TOKEN\n"+
		"  if this is the metadata to keep, stop the node there, and start this one again", e.data, e.at)
}

// Gone is why the others do not let a node in any more, if that is what an error says; else nil.
func Reason(err error) error {
	var past *PastError
	switch {
	case errors.As(err, &past), errors.As(err, new(conflictError)):
		return err // it may also say what is wrong with the token
	case errors.Is(err, ErrRemoved):
		return err // it may also say that the keys could not be deleted
	}
	return nil
}

// conflictError says that a node cannot go on beside another, and that an operator must choose.
type conflictError struct{ error }

func (e conflictError) Unwrap() error { return e.error }
