// Package grant issues and checks the proofs with which a machine that is confined to a folder
// reads and commits file data; see fs.StripeProxy.
//
// A grant names a range of a stripe, and ends with an HMAC of that range, the stripe's record and
// the machine's ID. It needs no expiry: a stripe never changes, its ID is never reused, and a
// revoked machine cannot connect. Package meta/internal/state lets no stripe be committed twice.
package grant

import (
	"crypto/hmac"
	"crypto/sha256"

	"github.com/wakefs/wakefs/fs"
)

// macLen is the length of the HMAC in a grant, in bytes.
const macLen = 16

// Key issues and checks grants.
type Key []byte

// NewKey derives a Key from a secret that all nodes have.
func NewKey(secret []byte) Key { return sum(secret, []byte("wakefs grants")) }

func sum(key, message []byte) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write(message)
	return mac.Sum(nil)
}

// claim is what a grant says about its stripe.
type claim struct {
	off, len uint64 // the range that may be read
	// These are as in fs.Stripe. writtenTo is 0 unless the machine may commit the stripe.
	missing, writtenTo uint32
}

func (k Key) issue(member string, id fs.StripeID, pg fs.PGID, stripeLen uint32, c claim) string {
	b := fs.AppendUint(fs.AppendUint(make([]byte, 0, 96), c.off), c.len)
	b = fs.AppendUint(fs.AppendUint(b, c.missing), c.writtenTo)
	shown := len(b)

	b = fs.AppendUint(fs.AppendUint(fs.AppendUint(b, id), pg), stripeLen)
	mac := sum(k, fs.AppendBytes(b, member))
	return string(append(b[:shown], mac[:macLen]...))
}

func equal(a, b string) bool { return hmac.Equal([]byte(a), []byte(b)) }

// ForExtent returns the grant to read an extent, or "" if that is inline.
func (k Key) ForExtent(member string, e *fs.Extent) string {
	if e.Inline != nil {
		return ""
	}
	return k.issue(member, e.Stripe, e.PG, e.StripeLen, claim{off: uint64(e.StripeOff), len: uint64(e.Len)})
}

// ForStripe returns the grant to commit and read a stripe that was stored for the machine.
func (k Key) ForStripe(member string, st *fs.Stripe) string {
	return k.issue(member, st.ID, st.PG, st.Len, claim{0, uint64(st.Len), st.Missing, st.WrittenTo})
}

// AllowsRead reports whether an extent is within the range of its Grant.
func (k Key) AllowsRead(member string, e *fs.Extent) bool {
	d := fs.Decoder{B: []byte(e.Grant)}
	c := claim{d.Uint(), d.Uint(), d.Uint32(), d.Uint32()}
	if !equal(e.Grant, k.issue(member, e.Stripe, e.PG, e.StripeLen, c)) {
		return false
	}
	off, end := uint64(e.StripeOff), min(c.off+c.len, uint64(e.StripeLen))
	return e.Len > 0 && off >= c.off && off+uint64(e.Len) <= end
}

// AllowsTx reports whether all of a Tx's new stripes were stored for the machine, and its extents
// refer to no others.
func (k Key) AllowsTx(member string, tx *fs.Tx) bool {
	added := map[fs.StripeID]bool{}
	for _, op := range tx.Ops {
		commit, ok := op.(*fs.Commit)
		if !ok {
			continue
		}
		for i := range commit.Stripes {
			st := &commit.Stripes[i]
			if st.WrittenTo == 0 || !equal(st.Grant, k.ForStripe(member, st)) {
				return false
			}
			added[st.ID] = true
		}
		for i := range commit.Extents {
			if e := &commit.Extents[i]; e.Inline == nil && !added[e.Stripe] {
				return false
			}
		}
	}
	return true
}
