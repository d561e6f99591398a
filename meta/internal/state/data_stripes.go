package state

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// stripe is a stripe's record during a Tx. Live may pass through zero between operations; whether
// the stripe is dead is decided at the end of the Tx.
type stripe struct {
	fs.Stripe
	made, dirty, gone bool
	// at the start of the Tx; its shards may be gone, so it must get no new references
	wasDead    bool
	wasMissing bool      // it was in the missing index
	was        fs.Stripe // the record at the start of the Tx; zero for a new stripe
}

func (t *txn) stripe(id fs.StripeID) (*stripe, error) {
	if s := t.stripes.get(id); s != nil {
		if s.gone {
			return nil, fs.KindNotFound
		}
		return s, nil
	}
	s := new(stripe)
	t.key = key1(t.key[:0], tagStripe, id)
	ok, err := load(t.v, t.key, s.Decode)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, fs.KindNotFound
	}
	s.wasDead, s.wasMissing, s.was = s.Live == 0, s.degraded(), s.Stripe
	t.stripes.add(id, s)
	return s, nil
}

// degraded reports whether the stripe has shards to rebuild. A dead stripe never has.
func (s *stripe) degraded() bool { return s.Live > 0 && s.Missing != 0 }

// retained returns a stripe's length if only before-images refer to it, and once more if no named
// snapshot needs any of them.
func retained(s *fs.Stripe) (bytes, reclaimable uint64) {
	if s.Live > 0 && s.Live == s.Past {
		bytes = uint64(s.Len)
	}
	if s.Live > 0 && s.Live == s.Reclaimable {
		reclaimable = uint64(s.Len)
	}
	return bytes, reclaimable
}

// addStripes creates the records of new stripes.
func (t *txn) addStripes(list []fs.Stripe) error {
	for i := range list {
		n := &list[i]
		if n.ID == 0 || n.ID >= t.c.NextStripe || n.PG == 0 || n.Len == 0 || n.Len > fs.MaxStripe {
			return invalid("stripe %d of %d bytes in group %d", n.ID, n.Len, n.PG)
		}
		if _, err := t.stripe(n.ID); err != fs.KindNotFound {
			if err == nil {
				err = invalid("stripe %d already exists", n.ID)
			}
			return err
		}
		s := &stripe{Stripe: fs.Stripe{ID: n.ID, PG: n.PG, Len: n.Len, Missing: n.Missing}, made: true, dirty: true}
		if err := t.markIfMoved(&s.Stripe, n.WrittenTo); err != nil {
			return err
		}
		t.stripes.add(n.ID, s)
	}
	return nil
}

// markIfMoved marks a new stripe's shards as missing if its group has changed members since it was
// written, as during a long outage of the writer. The move did not know of the stripe.
func (t *txn) markIfMoved(s *fs.Stripe, writtenTo uint32) error {
	if writtenTo == 0 {
		return nil
	}
	var pg fs.PG
	ok, err := load(t.v, key1(nil, tagPG, s.PG), pg.Decode)
	if err != nil || !ok || pg.Fingerprint() == writtenTo {
		return err
	}
	s.Missing |= changedSlots(&pg, writtenTo)
	return nil
}

// flushStripes writes the changed stripes and updates their indexes and counters.
func (t *txn) flushStripes() {
	for _, s := range t.stripes.list {
		if !s.dirty {
			continue
		}
		dead, missing := s.Live == 0 && !s.gone, s.degraded() && !s.gone
		if s.gone {
			t.remove(key1(t.key[:0], tagStripe, s.ID))
			t.c.Stripes--
		} else {
			t.set(key1(t.key[:0], tagStripe, s.ID), s.Append(t.buf[:0]))
		}
		if s.made && !s.gone {
			t.c.Stripes++
		}
		bytes, reclaimable := retained(&s.Stripe)
		wasBytes, wasReclaimable := retained(&s.was)
		t.c.History.Retained += bytes - wasBytes
		t.c.History.Reclaimable += reclaimable - wasReclaimable
		t.index(tagDead, s.ID, s.wasDead, dead, &t.c.Dead, &t.eff.Dead)
		if dead && !s.wasDead {
			t.set(key1(t.key[:0], tagDead, s.ID), fs.AppendInt(t.buf[:0], t.tx.Time))
		}
		t.index(tagMissing, s.ID, s.wasMissing, missing, &t.c.Degraded, nil)
		if missing && s.Missing&^s.was.Missing != 0 {
			t.eff.Missing++
		}
	}
}

// index updates an index and its counter together. If entered is not nil, it counts the additions.
func (t *txn) index(tag byte, id fs.StripeID, was, is bool, count *uint64, entered *int) {
	switch {
	case is && !was:
		t.set(key1(t.key[:0], tag, id), nil)
		*count++
		if entered != nil {
			*entered++
		}
	case was && !is:
		t.remove(key1(t.key[:0], tag, id))
		*count--
	}
}

func (t *txn) forget(op *fs.Forget) error {
	for _, id := range op.Stripes {
		s, err := t.stripe(id)
		if err == fs.KindNotFound {
			continue
		}
		if err != nil {
			return err
		}
		if !s.wasDead || s.Live != 0 {
			return fs.Errorf("", fs.KindConflict, "", "stripe %d is still referenced", id)
		}
		s.gone, s.dirty = true, true
	}
	return nil
}

func (t *txn) missing(op *fs.Missing) error {
	s, err := t.stripe(op.Stripe)
	if err == fs.KindNotFound {
		return nil
	}
	if err != nil {
		return err
	}
	if s.Stripe.Missing != op.From {
		return fs.Errorf("", fs.KindConflict, "", "stripe %d has missing shards %b, not %b",
			op.Stripe, s.Stripe.Missing, op.From)
	}
	s.Stripe.Missing = op.Set
	s.dirty = true
	return nil
}

func (t *txn) locateStripe(op *fs.Locate) error {
	if op.At.Pack == 0 {
		return invalid("the location of stripe %d has no pack", op.Stripe)
	}
	s, err := t.stripe(op.Stripe)
	if err == fs.KindNotFound {
		return nil
	}
	if err != nil {
		return err
	}
	if !op.At.Damaged || op.At.Pack == s.Offsite.Pack {
		s.Offsite, s.dirty = op.At, true
	}
	return nil
}

// DeadStripe is a stripe that no extent refers to.
type DeadStripe struct {
	fs.Stripe
	Died int64 // in ns; 0 if unknown
}

// DeadStripes returns up to limit dead stripes with IDs greater than after.
func DeadStripes(r kv.Reader, after fs.StripeID, limit int) (list []DeadStripe, err error) {
	err = eachNumber(r, tagDead, uint64(after), limit, func(k, v []byte) (err error) {
		var s DeadStripe
		if s.Stripe, err = getStripe(r, fs.StripeID(number(k))); err == nil {
			err = parse(k, v, s.decodeDied)
		}
		list = append(list, s)
		return err
	})
	return list, wrapErr("dead stripes", "", err)
}

func (s *DeadStripe) decodeDied(d *fs.Decoder) {
	if len(d.B) > 0 {
		s.Died = d.Int()
	}
}
