package state

import (
	"fmt"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// A call recurses if its changes wake a function that is already in its chain. All such events that
// descend from it carry its ID as fs.Event.Loop. They are honest work until one of them gets too
// deep. That one proves a cycle, and takes the others with it: each would only find the same.

// loop is what a Tx knows of the recursion that its events would continue.
type loop struct {
	id      fs.InvocationID
	depth   int  // the length of the chain of the invocation that id is from
	stopped bool // the Tx has stopped it
}

// continues notes that the Tx completes an invocation. Like its chain, the loop of a batch is that
// of its deepest event.
func (l *loop) continues(inv *fs.Invocation) {
	depth := len(inv.Event.Chain)
	if l.id != 0 && depth <= l.depth {
		return
	}

	l.id, l.depth = inv.Event.Loop, depth
	if l.id == 0 {
		l.id = inv.ID
	}
}

// inChain reports whether a trigger is in a stored chain; see fs.MaxChain.
func inChain(chain []string, trigger string) bool {
	if len(chain) == 0 {
		return false
	}
	return slices.Contains(chain[1:], trigger) || slices.Contains(strings.Split(chain[0], "/"), trigger)
}

// followLoop enters a new invocation into the loop of the Tx, if it recurses. If it is too deep, it
// stops that loop instead.
func (ev *txEvents) followLoop(inv *fs.Invocation) error {
	recurses := ev.loop.id != 0 && inChain(ev.tx.Chain, inv.Trigger)
	if !recurses || ev.loop.stopped || !ev.revised() {
		return nil
	}
	if len(ev.tx.Chain) < fs.MaxChain {
		inv.Event.Loop = ev.loop.id
		return nil
	}

	ev.loop.stopped = true
	return ev.queue.stopLoop(ev.loop.id, fmt.Sprintf("trigger cycle %s → %s …: stopped with invocation %d, which has the same cause",
		strings.Join(ev.tx.Chain, " → "), inv.Trigger, inv.ID))
}

// One Tx examines the newest maxLoopScan pending invocations, and stops at most maxLoopStop. A rest
// of the loop finds the cycle anew.
const (
	maxLoopScan = 20_000
	maxLoopStop = 2_000
)

// stopLoop makes dead letters of a loop's pending invocations. They leave the loop, so that after a
// retry each is judged by its own depth. A folder's expansion goes on, because moves wait for it.
func (q *txQueue) stopLoop(id fs.InvocationID, reason string) error {
	var members []fs.Invocation
	left := maxLoopScan
	err := scan(q.v, key1(nil, tagInvocation, id), tagEnd(tagInvocation), true, func(k, v []byte) (bool, error) {
		var inv fs.Invocation
		err := parse(k, v, inv.Decode)
		if inv.Event.Loop == id && inv.Event.Type != fs.EventFolder {
			members = append(members, inv)
		}
		left--
		return left > 0 && len(members) < maxLoopStop, err
	})
	if err != nil {
		return err
	}

	for i := range members {
		inv := &members[i]
		s, err := q.stat(inv.Trigger)
		if err != nil {
			return err
		}
		if err := q.endDebounce(inv); err != nil {
			return err
		}

		q.deleteInvocation(tagInvocation, inv)
		inv.Dead, inv.RetryAt, inv.Event.Loop = true, 0, 0
		q.setFailure(inv, fs.StageFailed, reason)
		q.putInvocation(tagLetter, inv)
		q.eff.Unqueued = true
		if s != nil {
			s.Backlog--
			s.Dead++
		}
	}
	return nil
}
