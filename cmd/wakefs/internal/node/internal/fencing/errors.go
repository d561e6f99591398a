package fencing

import (
	"errors"
	"fmt"
)

// ErrRemoved reports that the node was removed from its cluster.
var ErrRemoved = errors.New("this node was removed from the cluster (wakefs node remove)\n" +
	"  keep its data directory and disks until `wakefs fsck` on a remaining node finds no file damaged\n" +
	"  to bring its disks back, start it once with --join HOST:PORT --token TOKEN")

// SupersededError reports that the cluster has moved on to a later generation of the metadata.
type SupersededError struct {
	data, at   string
	unverified bool // see trust.Successor
}

func (e *SupersededError) Error() string {
	if e.unverified {
		return e.claim() + "\n  that node has different keys, so its claim cannot be verified: " +
			"if no one has run `wakefs restore`, find out what is listening at " + e.at
	}
	return e.claim()
}

func (e *SupersededError) claim() string {
	return fmt.Sprintf("the metadata in %s is fenced: "+
		"the node at %s has a later generation of it (wakefs restore, wakefs recover)\n"+
		"  to rejoin with this node's disks, run `wakefs token add --role node` there, "+
		"and start this node once with --join %[2]s --token TOKEN\n"+
		"  to keep this metadata instead, stop the node there, and start this one again", e.data, e.at)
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
