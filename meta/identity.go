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

// stripeEpoch is when stripe numbers that are made of the time begin. It must not change.
var stripeEpoch = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC).Unix()

// The parts of such a number: seconds, a random part, and what sessions reserve at once.
const (
	secondShift = 30
	blockShift  = 16
)

// firstStripe is the number from which the stripes of a term are counted. Metadata that is put back knows nothing of the numbers
// that were used after it was saved, and the disks that have them may be away. So each term begins at the time of day, which is
// beyond all numbers that were reserved earlier, in whichever copy of the metadata: a second has room for 16,384 reservations. The random
// part keeps two copies apart that start in the same second, as cloned machines do.
func firstStripe(now int64, random uint64) fs.StripeID {
	seconds := now/int64(time.Second) - stripeEpoch
	if seconds <= 0 { // the clock is not set; the numbers go on from the last one
		return 0
	}
	return fs.StripeID(uint64(seconds)<<secondShift | random<<blockShift&(1<<secondShift-1))
}

// openingTx is the first Tx of a term. It gives a file system that has none its ID.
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

// FirstStripe is the number from which this node would have counted when it began to lead: a stripe that is on a disk then and is not before
// it was made by newer metadata.
func (n *Node) FirstStripe() fs.StripeID { return fs.StripeID(n.firstStripe.Load()) }

// System returns the file system's ID, which is durable then. It has one as soon as there was a leader.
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
