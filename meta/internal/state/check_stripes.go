package state

import (
	"bytes"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// weight returns an odd pseudo-random number for a stripe (the finalizer of SplitMix64). Extents
// are not ordered by stripe, so summing them per stripe would take memory or many passes. Instead
// the checker sums bytes times weight over all extents and over all stripes. The sums are equal if
// every Live is correct, and otherwise only with a probability of about 2^-40.
func weight(id fs.StripeID) int64 {
	x := uint64(id)
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return int64(x ^ x>>31 | 1)
}

// references counts the bytes that refer to a stripe; see fs.Stripe.
type references struct{ live, past, reclaimable int64 }

func referencesOf(s *fs.Stripe) references { return references{s.Live, s.Past, s.Reclaimable} }

func (r *references) add(o references, times int64) {
	r.live += o.live * times
	r.past += o.past * times
	r.reclaimable += o.reclaimable * times
}

func (c *checker) checkWithin(ino fs.Ino, e *fs.Extent) {
	s, err := getStripe(c.r, e.Stripe)
	switch {
	case !c.ok(err):
		c.reportf("inode %d refers to stripe %d at %d: %v", ino, e.Stripe, e.Off, err)
	case s.PG != e.PG || s.Len != e.StripeLen || int64(e.StripeOff)+e.Len > int64(s.Len):
		c.reportf("inode %d has an extent at %d that is not within stripe %d", ino, e.Off, e.Stripe)
	}
}

// checkStripes checks the stripes and their indexes. It must run after checkTree and
// checkHistory.
func (c *checker) checkStripes() error {
	var s fs.Stripe
	err := c.each(tagStripe, s.Decode, func(k []byte) {
		c.found.Stripes++
		c.sums.add(referencesOf(&s), -weight(s.ID))
		bytes, reclaimable := retained(&s)
		c.found.History.Retained += bytes
		c.found.History.Reclaimable += reclaimable
		if id := fs.StripeID(number(k)); s.ID != id || id >= c.counted.NextStripe {
			c.reportf("stripe %d is stored as %d, or was not allocated", s.ID, id)
		}
		dead, missing := c.has(key1(nil, tagDead, s.ID)), c.has(key1(nil, tagMissing, s.ID))
		if dead != (s.Live == 0) || missing != (s.Live > 0 && s.Missing != 0) {
			c.reportf("stripe %d has %d live bytes and missing shards %b; in dead index: %v, in missing index: %v",
				s.ID, s.Live, s.Missing, dead, missing)
			note(&c.stripes, liveError{id: s.ID})
		}
	})
	if err == nil {
		err = c.checkIndex(tagDead, new(DeadStripe).decodeDied, "dead", &c.found.Dead)
	}
	if err == nil {
		err = c.checkIndex(tagMissing, nil, "missing shards", &c.found.Degraded)
	}
	if err != nil || c.sums == (references{}) {
		return err
	}
	return c.findLiveErrors()
}

func (c *checker) checkIndex(tag byte, decode func(*fs.Decoder), what string, count *uint64) error {
	return c.each(tag, decode, func(k []byte) {
		*count++
		if !c.has(key1(nil, tagStripe, number(k))) {
			c.reportf("stripe %d is listed as %s but does not exist", number(k), what)
			note(&c.strays, bytes.Clone(k))
		}
	})
}

// findLiveErrors sums the extents of each stripe, with one pass per window of stripes.
func (c *checker) findLiveErrors() error {
	for after := uint64(0); len(c.stripes) < maxFindings; {
		var ids []fs.StripeID
		short := map[fs.StripeID]references{}
		err := eachNumber(c.r, tagStripe, after, c.stripeWindow, func(k, v []byte) error {
			var s fs.Stripe
			after = number(k)
			if parse(k, v, s.Decode) == nil {
				ids, short[s.ID] = append(ids, s.ID), references{-s.Live, -s.Past, -s.Reclaimable}
			}
			return nil
		})
		if err != nil || len(ids) == 0 {
			return err
		}
		err = eachReference(c.r, func(id fs.StripeID, refs references) {
			if sum, ok := short[id]; ok {
				sum.add(refs, 1)
				short[id] = sum
			}
		})
		if err != nil {
			return err
		}
		for _, id := range ids {
			switch by := short[id]; {
			case by.live != 0:
				c.reportf("the extents in stripe %d differ from its live bytes by %d", id, by.live)
			case by != references{}:
				c.reportf("the before-images in stripe %d differ from its counts by %d and %d bytes",
					id, by.past, by.reclaimable)
			default:
				continue
			}
			note(&c.stripes, liveError{id, short[id]})
		}
	}
	return nil
}

// eachReference calls fn for every readable extent and before-image that refers to a stripe.
func eachReference(r kv.Reader, fn func(fs.StripeID, references)) error {
	return eachExtentRecord(r, nil, func(_ []byte, m *image, e *fs.Extent) bool {
		switch {
		case e.Inline != nil:
		case m.died == 0:
			fn(e.Stripe, references{live: e.Len})
		default:
			fn(e.Stripe, m.references(e))
		}
		return true
	})
}
