package meta

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
	"github.com/wakefs/wakefs/meta/internal/txmemory"
)

// This file charges a speculation for its memory, and ends one that does not fit.

// chargeLocked charges the speculation for what it has read and changed so far.
func (s *speculation) chargeLocked(ctx context.Context) error {
	n := s.svc.n
	cost, capacity := txmemory.Cost(s.tx, s.changes.Size())+s.opBytes, n.txCapacity()
	var err error
	switch {
	case cost > max(capacity, txmemory.Small):
		err = tooLargeForMemory(s.tx, capacity)
	case !n.txMemory.Charge(&s.claim, cost, capacity) && s.opts.Call != 0: // only a call can wait
		err = fs.Errorf("commit", fs.KindWouldBlock, "", "a larger change is using the leader's memory")
	case cost > txmemory.Small && s.opts.Call != 0 && !s.marked:
		err = n.markLargeCall(ctx, s.tx, s.opts.Call)
		s.marked = err == nil
	}
	if err != nil {
		s.endLocked(err)
	}
	return err
}

// endLocked makes all further calls fail with cause. Its user may overlook that, so the Tx gets a
// precondition that never holds. It keeps its operations, whose stripes the user will delete.
func (s *speculation) endLocked(cause error) {
	s.sealLocked(cause)
	s.refusal = cause
	failing := *s.tx
	failing.Pre = []fs.Pre{fs.Unsatisfiable}
	s.tx = &failing
	s.svc.n.txMemory.Release(&s.claim)
}

// abort implements txmemory.Claim.Abort.
func (s *speculation) abort(cause error) {
	go func() {
		s.lock()
		defer s.unlock()
		s.endLocked(fs.E("speculate", fs.KindUnavailable, "", cause))
		s.tx.Ops = nil
	}()
}

// TxErr implements fs.Speculation.
func (s *speculation) TxErr() error {
	s.lock()
	defer s.unlock()
	return s.refusal
}

var errSealed = fs.Errorf("speculate", fs.KindInvalid, "", "the transaction has ended")

// Seal implements fs.Speculation.
func (s *speculation) Seal(context.Context) error {
	s.lock()
	defer s.unlock()
	s.sealLocked(errSealed)
	return nil
}

func (s *speculation) sealLocked(cause error) {
	s.changes, s.seen = nil, nil
	s.svc.n.dropOverwrites(s.overwrites)
	if s.sealed == nil {
		s.sealed = cause
	}
}

// The cost is an estimate, and other programs take memory too. A call that ends a node all the same
// would run again after each restart. So a note lists the large calls while they run, each once for
// every run that has begun and never ended.
const (
	largeCallsNote = "large calls"
	maxLostRuns    = 3
	maxLargeCalls  = 256 // in the note; the oldest are dropped
)

// markLargeCall records that a run of a call has become large. It refuses the call if too many
// have never ended, and then forgets these, for the sake of a person who retries the call.
func (n *Node) markLargeCall(ctx context.Context, tx *fs.Tx, call fs.InvocationID) error {
	lost := 0
	err := n.editLargeCalls(ctx, fs.Committed, func(runs []fs.InvocationID) []fs.InvocationID {
		others := withoutCall(runs, call)
		lost = len(runs) - len(others)
		if lost >= maxLostRuns {
			return others
		}
		return append(runs[max(0, len(runs)+1-maxLargeCalls):], call)
	})
	if err == nil && lost >= maxLostRuns {
		return tooLarge(tx, "a node has stopped or lost the leadership during each of its last %d runs, "+
			"perhaps for lack of memory", lost)
	}
	return err
}

// unmarkLargeCall records that a run of a call has ended.
func (n *Node) unmarkLargeCall(ctx context.Context, call fs.InvocationID) error {
	return n.editLargeCalls(ctx, fs.Accepted, func(runs []fs.InvocationID) []fs.InvocationID {
		return withoutCall(runs, call)
	})
}

func withoutCall(runs []fs.InvocationID, call fs.InvocationID) []fs.InvocationID {
	return slices.DeleteFunc(slices.Clone(runs), func(id fs.InvocationID) bool { return id == call })
}

func (n *Node) editLargeCalls(ctx context.Context, wait fs.Wait, edit func([]fs.InvocationID) []fs.InvocationID) error {
	for {
		old, err := readAccepted(n, func(r kv.Reader) ([]byte, error) { return state.Note(r, largeCallsNote) })
		if err != nil {
			return err
		}
		var runs []fs.InvocationID
		for d := (fs.Decoder{B: old}); len(d.B) > 0 && d.Err == nil; {
			runs = append(runs, fs.InvocationID(d.Uint()))
		}

		op := &fs.PutNote{Name: largeCallsNote, Old: old}
		for _, id := range edit(runs) {
			op.Value = fs.AppendUint(op.Value, id)
		}
		if _, err := n.proposeOne(ctx, op, wait); fs.KindOf(err) != fs.KindConflict {
			return err
		}
	}
}
