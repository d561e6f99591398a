package meta

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"io"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/state"
)

// stripeEpoch is the origin of time-based stripe IDs, in Unix seconds. It must not change.
var stripeEpoch = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC).Unix()

// From high to low, a time-based stripe ID has the seconds, a random part, and one allocBlock.
const (
	secondShift = 30
	blockShift  = 16
)

// firstStripe returns the ID from which a term allocates stripes.
//
// Restored metadata does not know the IDs that were used after it was saved, and the disks that
// have them may be unreachable. So each term starts at an ID derived from the time, which exceeds
// all IDs reserved earlier by any copy of the metadata: one second has room for 16,384
// reservations. The random part separates two copies that start in the same second, as cloned
// machines do.
func firstStripe(now int64, random uint64) fs.StripeID {
	seconds := now/int64(time.Second) - stripeEpoch
	if seconds <= 0 { // the clock is not set; continue after the last ID
		return 0
	}
	return fs.StripeID(uint64(seconds)<<secondShift | random<<blockShift&(1<<secondShift-1))
}

// openingTx returns the first Tx of a term. It also gives a new file system its ID.
func (n *Node) openingTx() (*fs.Tx, error) {
	c, err := state.GetCounters(n.store)
	if err != nil {
		return nil, err
	}
	n.firstStripe.Store(uint64(c.NextStripe))
	var b [24]byte
	if _, err := io.ReadFull(n.opts.Random, b[:]); err != nil {
		return nil, err
	}
	return &fs.Tx{Ops: []fs.Op{&fs.Begin{
		System: fs.SystemID(hex.EncodeToString(b[:16])),
		Stripe: firstStripe(n.opts.Clock(), binary.BigEndian.Uint64(b[16:])),
	}}}, nil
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
