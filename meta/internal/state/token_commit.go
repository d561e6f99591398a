package state

import (
	"strconv"

	"github.com/wakefs/wakefs/fs"
)

// commitWithin is commit for a confined Tx. As on a local disk, only a file's owner chooses its
// mtime, and nobody hides a change from its ctime.
func (t *txn) commitWithin(op *fs.Commit, r *fs.OpResult) error {
	n, err := t.file(op.Ino)
	if err != nil {
		return err
	}
	for i := range op.Stripes {
		if err := t.useStripe(op.Stripes[i].ID); err != nil {
			return err
		}
	}

	before := n.Attr
	if err := t.commit(op, r); err != nil || n.Version == before.Version {
		return err
	}
	n.Ctime = t.tx.Time
	modified := n.DataVersion != before.DataVersion || n.Mtime != before.Mtime
	choosesTime := n.UID == t.tx.Cred.UID && !n.protected()
	if modified && !choosesTime {
		n.Mtime = t.tx.Time
	}
	r.Attr = n.Attr
	return nil
}

// mayCommit checks for permission to apply a commit, whose extents are sorted.
func (t *txn) mayCommit(n *inode, op *fs.Commit) error {
	end := n.Size
	if op.Append && op.Base >= 0 {
		end = op.Base
	}

	if len(op.Extents) > 0 && op.Extents[0].Off < end {
		return t.mayWrite(n)
	}
	return t.mayAppend(n)
}

// mayAppend is mayWrite for a change that only adds to a file. A confined mount may do that to a
// file with fs.AppendOnly, as any other mount may.
func (t *txn) mayAppend(n *inode) error {
	isAppendOnly := n.Flags&(fs.AppendOnly|fs.Immutable) == fs.AppendOnly
	if t.tx.Within == 0 || !isAppendOnly || t.onlyKeepsOpen() {
		return t.mayWrite(n)
	}
	return t.may(n, MayWrite)
}

// A grant to commit a stripe does not expire, and the stripe's record is deleted after its shards.
// So notes have one bit for each stripe that a confined Tx has ever added.
const (
	usedStripeNotes = "granted/"
	stripesPerNote  = 512
)

// useStripe refuses a stripe that a confined Tx has added before.
func (t *txn) useStripe(id fs.StripeID) error {
	key := strconv.AppendUint(NoteKey(usedStripeNotes), uint64(id/stripesPerNote), 10)
	stored, _, err := t.v.Get(key)
	if err != nil {
		return storage(err)
	}
	bits := make([]byte, stripesPerNote/8)
	copy(bits, stored)

	at := id % stripesPerNote / 8
	bit := byte(1) << (id % 8)
	if bits[at]&bit != 0 {
		return invalid("stripe %d was committed before", id)
	}
	bits[at] |= bit
	t.v.Set(key, bits)
	return nil
}
