package state

import (
	"encoding/binary"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// The fill index orders each group's stripes by how full they are, for the cleaner. It leaves out
// the dead ones, and those that are too full to be worth emptying, as nearly all are.

// Fill is the share of a stripe that is in use, in 64ths and rounded down.
type Fill uint8

// MaxFill is the highest Fill in the index. Such a stripe has more than 1/64 of garbage.
const MaxFill Fill = 62

// FillOf returns the Fill of a stripe of which used bytes are in use.
func FillOf(s *fs.Stripe, used int64) Fill {
	length := max(int64(s.Len), 1)
	return Fill(min(max(used, 0), length) * 64 / length)
}

// isFilled reports whether a stripe belongs into the fill index.
func isFilled(s *fs.Stripe) bool { return s.Live > 0 && FillOf(s, s.Live) <= MaxFill }

func keyFill(b []byte, s *fs.Stripe) []byte {
	b = append(key1(b, tagFill, s.PG), byte(FillOf(s, s.Live)))
	return binary.BigEndian.AppendUint64(b, uint64(s.ID))
}

// stripeOfFill returns the stripe in a key of the fill index, or 0 if the key is corrupt.
func stripeOfFill(k []byte) fs.StripeID { return fs.StripeID(number(k[min(len(k), 9):])) }

// indexStripes updates the fill index and the census for the stripes that the Tx has changed.
func (t *txn) indexStripes() error {
	if !t.keepsIndexes() {
		return nil
	}
	var changes census
	for _, s := range t.stripes.list {
		if !s.dirty {
			continue
		}
		var was, is fs.Stripe
		if t.first.hasIndexed(s.ID) {
			was = s.was
		}
		if t.c.hasIndexed(s.ID) {
			is = s.Stripe
		}
		t.refill(&was, &is)
		changes.count(&was, -1)
		changes.count(&is, 1)
	}
	return t.addToCensus(changes)
}

// refill moves a stripe within the fill index.
func (t *txn) refill(was, is *fs.Stripe) {
	if isFilled(was) && isFilled(is) && FillOf(was, was.Live) == FillOf(is, is.Live) {
		return
	}
	if isFilled(was) {
		t.remove(keyFill(t.key[:0], was))
	}
	if isFilled(is) {
		t.key = keyFill(t.key[:0], is)
		t.v.Set(t.key, nil)
	}
}

// EachEmptiest calls fn for a group's stripes up to a Fill, the emptiest first, until fn returns
// false.
func EachEmptiest(r kv.Reader, pg fs.PGID, upTo Fill, fn func(*fs.Stripe) (more bool)) error {
	lo, hi := key1(nil, tagFill, pg), append(key1(nil, tagFill, pg), byte(upTo)+1)
	return wrapErr("emptiest stripes", "", scan(r, lo, hi, false, func(k, _ []byte) (bool, error) {
		s, err := getStripe(r, stripeOfFill(k))
		if err == fs.KindNotFound { // Inspect reports it
			return true, nil
		}
		return err == nil && fn(&s), err
	}))
}

// EachLiveStripe calls fn for the live stripes with IDs greater than after, until it returns false.
// It skips corrupt records, which Inspect reports.
func EachLiveStripe(r kv.Reader, after fs.StripeID, fn func(*fs.Stripe) (more bool)) error {
	var s fs.Stripe
	err := scan(r, key1(nil, tagStripe, after+1), tagEnd(tagStripe), false, func(k, v []byte) (bool, error) {
		if parse(k, v, s.Decode) != nil || s.Live <= 0 {
			return true, nil
		}
		return fn(&s), nil
	})
	return wrapErr("stripes", "", err)
}
