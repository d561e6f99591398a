package meta

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/raftlog"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Term is a node during one term as the leader, for work that must end with that term. A session
// would follow the next leader instead. Its methods read the applied state, and return
// KindNotLeader or KindUnavailable once the term is over. Terms can be compared with ==.
type Term struct {
	n      *Node
	number uint64
}

// Term returns the term in which this node leads. Errors: KindNotLeader, KindUnavailable.
func (n *Node) Term() (Term, error) {
	number, err := n.proposer.servedTerm()
	return Term{n, number}, err
}

func (t Term) check() error {
	now, err := t.n.Term()
	if err == nil && now != t {
		err = raftlog.ErrLeaderChanged
	}
	return err
}

func readInTerm[T any](t Term, f func(kv.Reader) (T, error)) (out T, err error) {
	if err := t.check(); err != nil {
		return out, err
	}
	out, err = readApplied(t.n, f)
	return out, checkStoreError(t.n, err)
}

// Commit applies operations as one Tx. Success proves that no other node led when it was called.
func (t Term) Commit(ctx context.Context, ops ...fs.Op) error {
	if err := t.check(); err != nil {
		return err
	}
	if _, err := t.n.propose(ctx, nil, &fs.Tx{Ops: ops}, fs.Committed); err != nil {
		return err
	}
	if err := t.n.leaderCheck.check(ctx); err != nil { // a Tx without effect is not replicated
		return err
	}
	return t.check()
}

// Note returns the value stored by fs.PutNote, or nil.
func (t Term) Note(name string) ([]byte, error) {
	return readInTerm(t, func(r kv.Reader) ([]byte, error) { return state.Note(r, name) })
}

// Stripe returns one record. Errors: KindNotFound.
func (t Term) Stripe(id fs.StripeID) (fs.Stripe, error) {
	return readInTerm(t, func(r kv.Reader) (fs.Stripe, error) { return state.GetStripe(r, id) })
}

// EachLiveStripe calls f with the live stripes in order, until f fails. It reads them in batches,
// so f may take any time, and may see a record that has changed since.
func (t Term) EachLiveStripe(ctx context.Context, f func(*fs.Stripe) error) error {
	return eachLiveStripe(ctx, f, func(after fs.StripeID) ([]fs.Stripe, error) {
		return readInTerm(t, func(r kv.Reader) ([]fs.Stripe, error) {
			return state.Stripes(r, fs.AllStripes, after, listBatch)
		})
	})
}

func eachLiveStripe(ctx context.Context, f func(*fs.Stripe) error, page func(fs.StripeID) ([]fs.Stripe, error)) error {
	for after := fs.StripeID(0); ctx.Err() == nil; {
		list, err := page(after)
		if err != nil || len(list) == 0 {
			return err
		}
		for i := range list {
			after = list[i].ID
			if list[i].Live == 0 {
				continue
			}
			if err := f(&list[i]); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// Map returns the cluster map, without scores.
func (t Term) Map() (fs.ClusterMap, error) { return t.n.mapWithStatus() }

// Census is Node.Census.
func (t Term) Census() ([]fs.CensusRow, error) { return t.n.Census() }

// Changes returns a number that grows with each accepted Tx that is worth a new backup. It stays
// the same while the file system is idle.
func (t Term) Changes() uint64 { return t.n.changes.Load() }

// isHousekeeping reports whether a Tx is of the kinds that an idle file system makes too.
func isHousekeeping(tx *fs.Tx) bool {
	if tx.OnlyRecordsUse() {
		return true
	}
	for _, op := range tx.Ops {
		switch op.(type) {
		case *fs.Alloc, *fs.Begin, *fs.OpenSession, *fs.CloseSession, *fs.PutMember, *fs.DropMember:
		case *fs.PutServer, *fs.PutPG, *fs.Missing, *fs.Locate, *fs.Forget, *fs.Reap, *fs.Trim:
		case *fs.Snapshot, *fs.Release, *fs.PutNote:
			if tx.Session != 0 {
				return false
			}
		default:
			return false
		}
	}
	return len(tx.Ops) > 0 // a repair has none
}
