package state

import (
	"bytes"

	"github.com/wakefs/wakefs/fs"
)

// readQueue holds the triggers' counters to the invocations.
func (c *checker) readQueue() error {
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
				c.say("invocation %d is not listed by its trigger %s", inv.ID, inv.Trigger)
			}
			if inv.Dead != (tag == tagLetter) {
				c.say("invocation %d is among the wrong ones", inv.ID)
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
			c.say("the lists of invocations by trigger have %d too many", -listed)
		}
	}
	if err := c.readSettling(); err != nil {
		return err
	}
	list, err := Triggers(c.r)
	for _, tr := range list {
		if s := count[tr.Name]; s.Dead != tr.Stats.Dead || s.Backlog != tr.Stats.Backlog {
			c.say("trigger %s counts %d waiting and %d dead, there are %d and %d", tr.Name, tr.Stats.Backlog, tr.Stats.Dead, s.Backlog, s.Dead)
		}
	}
	return err
}

// readSettling holds the index of the events that wait for a file to be quiet to the invocations.
func (c *checker) readSettling() error {
	var id fs.InvocationID
	return c.each(tagSettling, func(d *fs.Decoder) { id = fs.InvocationID(d.Uint()) }, func(k []byte) {
		inv, err := GetInvocation(c.r, id)
		if err != nil || inv.Dead || inv.Attempt > 0 || inv.RetryAt == 0 || !isSettlingKey(&inv, k) {
			c.say("invocation %d is listed under %q as waiting for a quiet file and does not", id, k[1:])
		}
	})
}

func isSettlingKey(inv *fs.Invocation, k []byte) bool {
	keys := settlingKeys(inv)
	return bytes.Equal(keys[0], k) || bytes.Equal(keys[1], k)
}
