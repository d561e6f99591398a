package state

import (
	"bytes"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// FormatIndexed is the metadata format that has the uses, the fill index and the census.
//
// Every Tx keeps the uses from the first step of the upgrade on, and the steps add those of the
// older records. The census cannot count a stripe twice, so it and the fill index cover the stripes
// below Counters.Unindexed, which the later steps raise.
const FormatIndexed = 5

// Indexed reports whether the upgrade to FormatIndexed is complete.
func (c *Counters) Indexed() bool { return c.Format >= FormatIndexed && c.Unindexed == 0 }

// hasIndexed reports whether the census and the fill index cover a stripe.
func (c *Counters) hasIndexed(id fs.StripeID) bool {
	return c.Indexed() || c.Format >= FormatIndexed && id < c.Unindexed
}

// upgraded reports whether the Tx follows the rules of FormatIndexed. Only a Tx in an old log
// does not.
func (t *txn) upgraded() bool { return t.c.Format >= FormatIndexed }

// keepsIndexes reports whether the Tx updates the indexes. A private view needs none.
func (t *txn) keepsIndexes() bool { return t.upgraded() && !t.m.NoEvents }

// Raise takes the next step towards FormatIndexed; Counters.Indexed says when none is left. A step
// changes a bounded number of records. It skips corrupt records, because only a node that serves
// can repair them. now is in ns.
func Raise(v kv.View, now int64) error {
	before, err := GetCounters(v)
	if err != nil {
		return err
	}
	m := NewMachine()
	apply := func(op fs.Op) error {
		_, _, err := m.Apply(v, &fs.Tx{Time: now, Ops: []fs.Op{op}})
		return err
	}
	if err := apply(&fs.Upgrade{}); err != nil || before.Format != 0 {
		return err
	}

	// The first step has asked for a new count of each quota. Nothing else changes the tree now.
	quotas, err := intactQuotas(v)
	if err != nil {
		return err
	}
	for _, q := range quotas {
		bytes, files, err := CountUsage(v, q.Dir)
		if unreadable(err) {
			return err
		}
		if err != nil {
			continue // the leader counts it once the tree is repaired
		}
		if err := apply(&fs.AddUsage{Dir: q.Dir, Snapshot: noHold, Bytes: bytes - q.Bytes, Files: files - q.Files}); err != nil {
			return err
		}
	}
	return nil
}

// isCorruptRecord reports whether err is about a record that was read, but makes no sense.
func isCorruptRecord(err error) bool { return fs.KindOf(err) == fs.KindCorrupt && !unreadable(err) }

// stripeRaiseSize is about how much Raise writes for a stripe, in bytes: its record, and its key in
// the fill index.
const stripeRaiseSize = 128

// RaiseSize returns about how many bytes all steps of Raise write. It reads every extent.
func RaiseSize(r kv.Reader) (uint64, error) {
	c, err := GetCounters(r)
	if err != nil || c.Indexed() {
		return 0, err
	}
	size := c.Stripes * stripeRaiseSize
	var use []byte
	err = eachExtentRecord(r, nil, func(_ []byte, m *image, e *fs.Extent) bool {
		if e.Inline == nil {
			use = keyUse(use[:0], 0, e, m.died)
			size += uint64(len(use))
		}
		return true
	})
	return size, wrapErr("raise", "", err)
}

func (t *txn) upgrade(r *fs.OpResult) error {
	if t.m.NoEvents {
		return fs.KindReadOnly
	}
	if t.c.Indexed() {
		return nil
	}
	if t.c.Format == 0 {
		t.c.Format, t.c.Unindexed = FormatIndexed, 1
		t.v.Set([]byte{tagUpgrade}, nil)
		if err := t.recountQuotas(); err != nil {
			return err
		}
	}
	done, err := t.indexUses()
	if done && err == nil {
		err = t.indexOldStripes()
	}
	if !t.c.Indexed() {
		r.ID = 1
	}
	return err
}

// indexUses adds the uses of the next extents and before-images, and reports whether all have them.
func (t *txn) indexUses() (done bool, err error) {
	cursor := []byte{tagUpgrade}
	from, unfinished, err := t.v.Get(cursor)
	if err != nil {
		return false, storage(err)
	}
	if !unfinished {
		return true, nil
	}
	var uses [][]byte
	var next []byte
	budget := t.stepBudget()
	err = eachExtentRecord(t.v, from, func(k []byte, m *image, e *fs.Extent) bool {
		if !budget.take(e) {
			next = bytes.Clone(k)
			return false
		}
		if e.Inline == nil {
			uses = append(uses, keyUse(nil, fs.Ino(number(m.key)), e, m.died))
		}
		return true
	})
	for _, k := range uses {
		t.v.Set(k, nil)
	}
	if next == nil {
		t.v.Delete(cursor)
	} else {
		t.v.Set(cursor, next)
	}
	return next == nil, err
}

// indexOldStripes raises Counters.Unindexed past the next stripes, and marks them as changed, so
// that indexStripes counts them in.
func (t *txn) indexOldStripes() error {
	left := t.stepBudget().extents
	keys, err := firstKeys(t.v, key1(nil, tagStripe, t.c.Unindexed), tagEnd(tagStripe), left+1)
	if err != nil {
		return err
	}
	for _, k := range keys {
		id := fs.StripeID(number(k))
		if left <= 0 {
			t.c.Unindexed = id
			return nil
		}
		s, err := t.stripe(id)
		if isCorruptRecord(err) {
			continue
		}
		if err != nil {
			return err
		}
		uses, err := t.markIfCloned(s)
		if err != nil {
			return err
		}
		s.dirty = true
		left -= max(uses, 1)
	}
	t.c.Unindexed = 0
	return nil
}

// markIfCloned marks a stripe in which extents of the present overlap. It returns how many uses it
// has read.
func (t *txn) markIfCloned(s *stripe) (uses int, err error) {
	var set rangeSet
	err = eachUseOf(t.v, s.ID, func(m *image, e *fs.Extent) bool {
		if m.died == 0 {
			set.add(e)
		}
		uses++
		return uses < maxUsesRead
	})
	present := fs.Victim{Used: set.union()}
	s.Cloned = s.Cloned || present.UsedBytes() < s.Live-s.Past
	return uses, err
}

// maxUsesRead bounds a step of the upgrade. A stripe with more uses counts as cloned.
const maxUsesRead = 16 << 10
