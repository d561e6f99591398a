package state

import (
	"bytes"

	"github.com/wakefs/wakefs/fs"
)

// checkQueue checks the triggers' counters and indexes against the invocations.
func (c *checker) checkQueue() error {
	var inv fs.Invocation
	count := map[string]fs.TriggerStats{}
	for _, tag := range []byte{tagInvocation, tagLetter} {
		listed := 0
		var unread error
		err := c.each(tag, inv.Decode, func([]byte) {
			s := count[inv.Trigger]
			if tag == tagLetter {
				s.Dead++
			} else {
				s.Backlog++
			}
			count[inv.Trigger] = s
			listed++
			if _, ok, err := c.r.Get(keyOf(nil, tag, inv.Trigger, inv.ID)); err != nil {
				unread = err
			} else if !ok {
				c.reportf("invocation %d is missing from the index of trigger %s", inv.ID, inv.Trigger)
			}
			if inv.Dead != (tag == tagLetter) {
				c.reportf("invocation %d has a dead-letter flag that does not match its key", inv.ID)
			}
		})
		if err != nil {
			return err
		}
		if unread != nil {
			return storage(unread)
		}
		if err := c.each(ofTrigger(tag), nil, func([]byte) { listed-- }); err != nil {
			return err
		}
		if listed != 0 {
			c.reportf("the per-trigger invocation indexes have %d extra entries", -listed)
		}
	}
	if err := c.checkSettling(); err != nil {
		return err
	}
	list, err := Triggers(c.r)
	for _, tr := range list {
		if s := count[tr.Name]; s.Dead != tr.Stats.Dead || s.Backlog != tr.Stats.Backlog {
			c.reportf("trigger %s records %d pending and %d dead invocations, but there are %d and %d",
				tr.Name, tr.Stats.Backlog, tr.Stats.Dead, s.Backlog, s.Dead)
		}
	}
	return err
}

// checkOutcomes finds the outcomes of inodes that an earlier release has reaped, which are no
// violation. It reports those that are corrupt.
func (c *checker) checkOutcomes() error {
	return scan(c.r, []byte{tagOutcome}, tagEnd(tagOutcome), false, func(k, v []byte) (bool, error) {
		var list outcomes
		if err := parse(k, v, list.decode); err != nil {
			c.reportf("%v", err)
		} else if !c.has(key1(nil, tagInode, number(k))) && c.failed == nil {
			kept, err := hasImages(c.r, fs.Ino(number(k)))
			if err != nil {
				return false, err
			}
			if !kept {
				note(&c.strays, bytes.Clone(k))
			}
		}
		return true, c.failed
	})
}

// checkSent finds the records of paths whose ledger an earlier release has ended.
func (c *checker) checkSent() error {
	live := make(map[ledgerID]bool)
	if err := eachStats(c.r, func(s *stats) { live[s.id] = true }); unreadable(err) {
		return err
	}

	return scan(c.r, []byte{tagSent}, tagEnd(tagSent), false, func(k, _ []byte) (bool, error) {
		if !live[ledgerID(number(k))] {
			note(&c.strays, bytes.Clone(k))
		}
		return true, nil
	})
}

// checkFollowers finds the index entries of postponed arrivals that an earlier release has ended.
func (c *checker) checkFollowers() error {
	return scan(c.r, []byte{tagFollower}, tagEnd(tagFollower), false, func(k, _ []byte) (bool, error) {
		isQueued := c.has(key1(nil, tagInvocation, lastID(k))) || c.has(key1(nil, tagLetter, lastID(k)))
		if !isQueued && c.failed == nil {
			note(&c.strays, bytes.Clone(k))
		}
		return true, c.failed
	})
}

// checkSettling checks the debounce index against the invocations.
func (c *checker) checkSettling() error {
	var id fs.InvocationID
	return c.each(tagSettling, func(d *fs.Decoder) { id = fs.InvocationID(d.Uint()) }, func(k []byte) {
		inv, err := GetInvocation(c.r, id)
		if err != nil || !inv.Settling() || !isSettlingKey(&inv, k) {
			c.reportf("invocation %d is in the debounce index under %q, but is not being debounced", id, k[1:])
		}
	})
}

func isSettlingKey(inv *fs.Invocation, k []byte) bool {
	keys := settlingKeys(inv)
	return bytes.Equal(keys[0], k) || bytes.Equal(keys[1], k)
}
