package meta

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"io"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/idalloc"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// openingTx returns the first Tx of a term. It also gives a new file system its ID and the newest
// format, and starts its history.
func (n *Node) openingTx(c *state.Counters) (*fs.Tx, error) {
	n.firstStripe.Store(uint64(c.NextStripe))
	var b [24]byte
	if _, err := io.ReadFull(n.opts.Random, b[:]); err != nil {
		return nil, err
	}
	tx := &fs.Tx{Ops: []fs.Op{&fs.Begin{
		System: fs.SystemID(hex.EncodeToString(b[:16])),
		Stripe: idalloc.FirstStripe(n.opts.Clock(), binary.BigEndian.Uint64(b[16:])),
	}}}
	if isNew(c) {
		tx.Ops = append(tx.Ops, &fs.Upgrade{})
	}
	if isNew(c) && n.opts.History && c.History.Mode == fs.HistoryNever {
		tx.Ops = append(tx.Ops, &fs.SetHistory{Mode: fs.HistoryOn, MinAge: int64(DefaultMinAge)})
	}
	return tx, nil
}

// FirstStripe returns the next unused stripe ID that this node knew of when it became the leader. A
// stripe that was already on a disk then, with this ID or a higher one, was written under newer
// metadata.
func (n *Node) FirstStripe() fs.StripeID { return fs.StripeID(n.firstStripe.Load()) }

// System returns the ID of the file system, once it is durable. The first leader assigns it.
func (n *Node) System(ctx context.Context) (fs.SystemID, error) {
	if err := n.proposer.drain(ctx); err != nil {
		return "", err
	}
	if failed := n.failure.Load(); failed != nil {
		return "", *failed
	}
	n.storeMu.RLock()
	defer n.storeMu.RUnlock()
	id, err := state.System(n.store)
	return id, checkStoreError(n, err)
}
