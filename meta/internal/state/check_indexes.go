package state

import (
	"bytes"
	"hash/fnv"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// checkIndexes checks the indexes of format 5, once they are complete.
func (c *checker) checkIndexes() error {
	if !c.counted.Indexed() {
		return nil
	}
	for _, step := range []func() error{c.checkUses, c.checkFill, c.checkCensus} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// eachWantedUse calls fn with the key of every use that there should be.
func (c *checker) eachWantedUse(fn func(use []byte)) error {
	var use []byte
	return eachExtentRecord(c.r, nil, func(_ []byte, m *image, e *fs.Extent) bool {
		if e.Inline == nil {
			use = keyUse(use[:0], fs.Ino(number(m.key)), e, m.died)
			fn(use)
		}
		return c.failed == nil
	})
}

// checkUses compares sums of hashes first, which takes no lookups.
func (c *checker) checkUses() error {
	h := fnv.New64a()
	hash := func(k []byte) int64 {
		h.Reset()
		h.Write(k)
		return weight(fs.StripeID(h.Sum64()))
	}
	sum := int64(0)
	err := c.eachWantedUse(func(k []byte) { sum += hash(k) })
	err = orElse(err, c.each(tagUse, nil, func(k []byte) { sum -= hash(k) }))
	if err != nil || sum == 0 {
		return err
	}
	err = c.eachWantedUse(func(k []byte) {
		if !c.has(k) {
			c.reportIndexed(k, "stripe %d lacks a use by inode %d", number(k), number(k[8:]))
		}
	})
	return orElse(err, c.each(tagUse, nil, func(k []byte) {
		if wanted, err := belongsInIndex(c.r, k); c.ok(err) && !wanted {
			c.reportIndexed(k, "stripe %d has a use without an extent", number(k))
		}
	}))
}

func (c *checker) checkFill() error {
	err := EachLiveStripe(c.r, 0, func(s *fs.Stripe) bool {
		if k := keyFill(nil, s); isFilled(s) && !c.has(k) {
			c.reportIndexed(k, "stripe %d is missing from the fill index", s.ID)
		}
		return c.failed == nil
	})
	return orElse(err, c.each(tagFill, nil, func(k []byte) {
		if wanted, err := belongsInIndex(c.r, k); c.ok(err) && !wanted {
			c.reportIndexed(k, "stripe %d has a wrong entry in the fill index", stripeOfFill(k))
		}
	}))
}

func (c *checker) reportIndexed(k []byte, format string, args ...any) {
	c.reportf(format, args...)
	note(&c.indexed, bytes.Clone(k))
}

// belongsInIndex reports whether a key should be among the uses, or in the fill index.
func belongsInIndex(r kv.Reader, k []byte) (bool, error) {
	if k[0] == tagUse {
		_, _, ok, err := followUse(r, k)
		return ok, err
	}
	s, err := getStripe(r, stripeOfFill(k))
	if err == fs.KindNotFound {
		return false, nil
	}
	return err == nil && isFilled(&s) && bytes.Equal(keyFill(nil, &s), k), err
}

func (c *checker) checkCensus() error {
	var short census
	err := EachLiveStripe(c.r, 0, func(s *fs.Stripe) bool {
		short.count(s, 1)
		return true
	})
	err = orElse(err, scan(c.r, []byte{tagCensus}, tagEnd(tagCensus), false, func(k, v []byte) (bool, error) {
		row := rowAt(k)
		if damage := parse(k, v, totalsOf(&row)); damage != nil {
			c.reportf("%v", damage)
			note(&c.strays, bytes.Clone(k))
			return true, nil
		}
		short.add(row, -1)
		return true, nil
	}))
	for _, row := range short {
		if !isEmptyRow(&row) {
			c.reportf("the census of group %d with missing shards %b differs from its stripes", row.PG, row.Missing)
			c.census = append(c.census, row)
		}
	}
	return err
}

// repairIndexes corrects the keys that Inspect found wrong, as far as they still are, and the
// census by the differences that it found.
func (r txRepair) repairIndexes(f *Findings) error {
	for _, k := range f.indexed {
		wanted, err := belongsInIndex(r.v, k)
		if err == nil {
			err = r.setListed(k, wanted)
		}
		if unreadable(err) {
			return err
		}
	}
	return r.tree.addToCensus(f.census)
}
