package run

import (
	"sync"
	"sync/atomic"

	"github.com/wakefs/wakefs/fs"
)

// Acks records on the leader which calls of other nodes have committed. The queue cannot tell that
// after such a node is lost, because an event also leaves it when a person drops the event. The
// zero value is ready, and is safe for concurrent use.
type Acks struct {
	watched sync.Map // *atomic.Bool by the fs.InvocationID of a call's first event
}

// Watch begins to record for a call, until stop is called. isDone reports whether the leader has
// accepted a Tx that ends all events of the call.
func (a *Acks) Watch(call []fs.Invocation) (isDone func() bool, stop func()) {
	id, done := call[0].ID, new(atomic.Bool)
	a.watched.Store(id, done)
	return done.Load, func() { a.watched.CompareAndDelete(id, done) }
}

// Note must be given each accepted Tx that ends with an fs.Ack, before any read can see that Tx.
func (a *Acks) Note(tx *fs.Tx) {
	var first *fs.Ack
	for i := len(tx.Ops) - 1; i >= 0; i-- {
		ack, ok := tx.Ops[i].(*fs.Ack)
		if !ok {
			break
		}
		if ack.Again { // its event stays in the queue
			return
		}
		first = ack
	}

	if done, ok := a.watched.Load(first.ID); ok {
		done.(*atomic.Bool).Store(true)
	}
}
