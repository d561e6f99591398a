package deploy

import (
	"context"
	"hash/maphash"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
)

// This file moves the queue of a renamed function. A moved event gets a new ID, and so goes to the
// end, where new events keep arriving. Those must go behind it again.

// A queuedEvent is a waiting invocation in brief, since a backlog may have millions.
type queuedEvent struct {
	id       fs.InvocationID
	identity uint64 // a hash that a move does not change
	path     uint64 // a hash
	ino      fs.Ino
}

var queueSeed = maphash.MakeSeed()

func briefOf(inv *fs.Invocation) queuedEvent {
	e := &inv.Event
	path := maphash.String(queueSeed, e.Path)
	fields := [...]uint64{path, uint64(e.Type), uint64(e.Ino), uint64(e.Version), uint64(e.Time)}
	return queuedEvent{id: inv.ID, identity: maphash.Comparable(queueSeed, fields), path: path, ino: e.Ino}
}

// moveEvents gives the events of a function to its new name, ahead of those that this has already.
func (d *Deployer) moveEvents(ctx context.Context, from *fs.Trigger, to string) error {
	defer d.dispatcher.Forget(to)

	var earlier []queuedEvent
	err := registry.EachWaiting(ctx, d.c.Meta(), from.Name, 0, func(inv *fs.Invocation) {
		earlier = append(earlier, briefOf(inv))
	})
	if err == nil && len(earlier) > 0 {
		err = d.putAhead(ctx, earlier, to, from.Order)
	}
	if err != nil {
		return err
	}
	return registry.Reassign(ctx, d.c.Meta(), from.Name, to, d.clock) // the dead letters
}

// putAhead moves events to the front of a function's queue.
func (d *Deployer) putAhead(ctx context.Context, events []queuedEvent, to string, order fs.Order) error {
	var seen fs.InvocationID
	readOn := func() (list []queuedEvent, err error) {
		err = registry.EachWaiting(ctx, d.c.Meta(), to, seen, func(inv *fs.Invocation) {
			seen = inv.ID
			if inv.Event.Type != fs.EventFolder { // it is being expanded
				list = append(list, briefOf(inv))
			}
		})
		return list, err
	}

	later, err := readOn()
	if err != nil {
		return err
	}
	for due := append(events, later...); len(due) > 0; {
		if err := d.moveToEnd(ctx, due, to); err != nil {
			return err
		}
		end, err := readOn()
		if err != nil {
			return err
		}
		due = overtakers(due, end, order)
	}
	return nil
}

func (d *Deployer) moveToEnd(ctx context.Context, events []queuedEvent, to string) error {
	for part := range slices.Chunk(events, registry.DropAtOnce) {
		op := &fs.Requeue{To: to}
		for _, e := range part {
			op.IDs = append(op.IDs, e.id)
		}
		if err := d.propose(ctx, op); err != nil {
			return err
		}
	}
	return nil
}

// overtakers returns the events that have arrived during a move, if one stands before a moved event
// that it must follow. end is the end of the queue, with both kinds.
func overtakers(moved, end []queuedEvent, order fs.Order) (arrived []queuedEvent) {
	wasMoved := make(map[uint64]bool, len(moved))
	for _, e := range moved {
		wasMoved[e.identity] = true
	}

	ordersFiles := order == fs.OrderDirectory || order == fs.OrderTrigger
	paths, inodes := map[uint64]bool{}, map[fs.Ino]bool{}
	isOvertaken := false
	for _, e := range end {
		if !wasMoved[e.identity] {
			arrived = append(arrived, e)
			paths[e.path], inodes[e.ino] = true, true
		} else if len(arrived) > 0 && (ordersFiles || paths[e.path] || inodes[e.ino]) {
			isOvertaken = true
		}
	}

	if !isOvertaken {
		return nil
	}
	return arrived
}
