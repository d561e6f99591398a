package state

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// A use says that an extent, or a before-image of one, refers to a stripe. The uses are the index
// from stripes to files, which emptying a stripe needs. They have no value, so shortening an extent
// does not touch its use.

// The lengths of the key of a use: for an extent, and for a before-image.
const (
	presentUseLen = 1 + 3*8
	pastUseLen    = presentUseLen + 8
)

// keyUse returns the key of a use. died is 0 for an extent of the present.
func keyUse(b []byte, ino fs.Ino, e *fs.Extent, died fs.TxNum) []byte {
	b = binary.BigEndian.AppendUint64(key1(b, tagUse, e.Stripe), uint64(ino))
	b = binary.BigEndian.AppendUint64(b, uint64(e.Off))
	if died != 0 {
		b = binary.BigEndian.AppendUint64(b, uint64(died))
	}
	return b
}

func (t *txn) addUse(ino fs.Ino, e *fs.Extent, died fs.TxNum) {
	if e.Inline == nil && t.keepsIndexes() {
		t.key = keyUse(t.key[:0], ino, e, died)
		t.v.Set(t.key, nil)
	}
}

func (t *txn) removeUse(ino fs.Ino, e *fs.Extent, died fs.TxNum) {
	if e.Inline == nil && t.keepsIndexes() {
		t.remove(keyUse(t.key[:0], ino, e, died))
	}
}

// followUse returns the record that a use stands for, with died 0 if it is of the present, and its
// extent. ok is false if there is no such record, or it refers to another stripe.
func followUse(r kv.Reader, use []byte) (m image, e fs.Extent, ok bool, err error) {
	if len(use) != presentUseLen && len(use) != pastUseLen {
		return m, e, false, nil
	}
	key := append([]byte{tagExtent}, use[9:presentUseLen]...)
	if len(use) == pastUseLen {
		m, ok, err = getImage(r, keyImage(key, fs.TxNum(binary.BigEndian.Uint64(use[presentUseLen:]))))
	} else {
		m, ok, err = getPresent(r, key)
	}
	if !ok || err != nil {
		return m, e, false, err
	}
	m.val = bytes.Clone(m.val)
	err = parse(key, m.val, e.Decode)
	return m, e, err == nil && e.Inline == nil && uint64(e.Stripe) == number(use), err
}

// getPresent returns a record of the tree in the form of a before-image that has not died.
func getPresent(r kv.Reader, key []byte) (m image, ok bool, err error) {
	m.key = key
	m.val, ok, err = r.Get(key)
	if err != nil {
		return m, false, storage(err)
	}
	if ok {
		m.born, err = bornOf(r, key, m.val)
	}
	return m, ok, err
}

// eachUseOf calls fn for the records that refer to a stripe, until it returns false. It skips a use
// without a record, which Inspect reports. fn may retain what the image holds.
func eachUseOf(r kv.Reader, id fs.StripeID, fn func(*image, *fs.Extent) (more bool)) error {
	return scan(r, key1(nil, tagUse, id), key1(nil, tagUse, id+1), false, func(k, _ []byte) (bool, error) {
		m, e, ok, err := followUse(r, k)
		return err == nil && (!ok || fn(&m, &e)), err
	})
}

// referenceRanges are the keys of the records that can refer to stripes, in order.
var referenceRanges = [...]struct{ lo, hi []byte }{
	{[]byte{tagImage, tagExtent}, []byte{tagImage, tagExtent + 1}},
	{[]byte{tagExtent}, tagEnd(tagExtent)},
}

// eachExtentRecord calls fn for the before-images of extents and then for the extents, from the key
// from on, until it returns false. It skips corrupt records, which Inspect reports. The arguments
// of fn are valid only during the call.
func eachExtentRecord(r kv.Reader, from []byte, fn func(k []byte, m *image, e *fs.Extent) (more bool)) error {
	more := true
	for _, keys := range referenceRanges {
		if !more || bytes.Compare(from, keys.hi) >= 0 {
			continue
		}
		lo := slices.MaxFunc([][]byte{keys.lo, from}, bytes.Compare)
		var m image
		var e fs.Extent
		err := scan(r, lo, keys.hi, false, func(k, v []byte) (_ bool, damage error) {
			m = image{key: k, val: v}
			if k[0] == tagImage {
				m, damage = parseImage(k, v)
			}
			if damage == nil && parse(k, m.val, e.Decode) == nil {
				more = fn(k, &m, &e)
			}
			return more, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// rangeSet is a union of ranges of one stripe. Its memory does not grow with repetitions.
type rangeSet struct {
	list   []fs.StripeRange
	merged int // the length of list after the last merge
}

func (s *rangeSet) add(e *fs.Extent) {
	s.list = append(s.list, fs.StripeRange{Off: e.StripeOff, Len: uint32(e.Len)})
	if len(s.list) > 2*s.merged+1024 {
		s.union()
	}
}

// union returns the ranges, sorted and merged.
func (s *rangeSet) union() []fs.StripeRange {
	slices.SortFunc(s.list, func(a, b fs.StripeRange) int { return cmp.Compare(a.Off, b.Off) })
	out := s.list[:0]
	for _, r := range s.list {
		if n := len(out); n > 0 && int64(r.Off) <= out[n-1].End() {
			out[n-1].Len = uint32(max(out[n-1].End(), r.End())) - out[n-1].Off
		} else {
			out = append(out, r)
		}
	}
	s.list, s.merged = out, len(out)
	return out
}

// Born returns the number of the Tx that wrote the first of a stripe's references, which a Move
// keeps. It is 0 for a stripe without references, and for data from before history was started.
func Born(r kv.Reader, id fs.StripeID) (born fs.TxNum, err error) {
	err = eachUseOf(r, id, func(m *image, _ *fs.Extent) bool {
		born = m.born
		return false
	})
	return born, wrapErr("age of stripe", "", err)
}

// Measure returns what is in use of a stripe, and how many references it has read for that.
// Errors: KindNotFound, and KindCorrupt if the uses do not add up to the stripe's live bytes.
func Measure(r kv.Reader, id fs.StripeID) (v fs.Victim, uses int, err error) {
	v.Stripe, err = getStripe(r, id)
	if err != nil {
		return v, 0, wrapErr("measure stripe", "", err)
	}
	var set rangeSet
	total := int64(0)
	err = eachUseOf(r, id, func(_ *image, e *fs.Extent) bool {
		set.add(e)
		total += e.Len
		uses++
		return true
	})
	if err == nil && total != v.Live {
		err = corrupt(key1(nil, tagStripe, id), errors.New("its uses differ from its live bytes; run `wakefs fsck --repair`"))
	}
	v.Used = set.union()
	return v, uses, wrapErr("measure stripe", "", err)
}
