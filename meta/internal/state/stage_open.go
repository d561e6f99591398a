package state

import (
	"bytes"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// This file says whether an event is open (fs/stage.go). An event whose call has rejected its file,
// or was undone, has left the queue, so a copy stays under tagKept. The record of its file alone
// decides whether the copy is open. Each new copy deletes up to sweptEvents that no longer are, so
// these do not add up.

const sweptEvents = 2

// A keptEvent is such a copy. It has no reason, which may quote the file.
type keptEvent struct {
	ledger ledgerID
	ino    fs.Ino          // has the record
	call   fs.InvocationID // of that record; after an undo, inv has a new ID
	inv    fs.Invocation
}

func (k *keptEvent) append(b []byte) []byte {
	return k.inv.Append(fs.AppendUint(fs.AppendUint(fs.AppendUint(b, k.ledger), k.ino), k.call))
}

func (k *keptEvent) decode(d *fs.Decoder) {
	k.ledger, k.ino, k.call = ledgerID(d.Uint()), fs.Ino(d.Uint()), fs.InvocationID(d.Uint())
	k.inv.Decode(d)
}

// keepEvent stores the event of a call whose file is now n.
func (q *txQueue) keepEvent(inv *fs.Invocation, call fs.InvocationID, s *stats, n *inode) error {
	if n.Nlink == 0 || s.id == 0 || !q.revised() {
		return nil
	}
	if err := q.sweepKept(); err != nil {
		return err
	}

	kept := keptEvent{s.id, n.Ino, call, fs.Invocation{ID: inv.ID, Trigger: inv.Trigger, Event: inv.Event, Descent: inv.Descent}}
	q.v.Set(key1(nil, tagKept, inv.ID), kept.append(nil))
	return nil
}

// keepUndone stores the event of an undone call for the file n, if a unit could wait for it. The
// new ID lets a StageIndex find the copy.
func (q *txQueue) keepUndone(c *Call, s *stats, n *inode) error {
	hasUnits := func(w subscriber) bool { return w.name != s.name && w.hasParts() }
	if !slices.ContainsFunc(q.m.list, hasUnits) {
		return nil
	}

	descent, err := traceDescent(q.v, q.m, n) // an undo record has none
	inv := fs.Invocation{ID: q.c.NextInvocation, Trigger: s.name, Event: c.Event, Descent: descent}
	q.c.NextInvocation++
	return orElse(err, q.keepEvent(&inv, c.ID, s, n))
}

// sweepKept examines the copies in a circle. Its position is stored as invocation 0.
func (q *txQueue) sweepKept() error {
	position, last := key1(nil, tagKept, uint64(0)), uint64(0)
	if _, err := load(q.v, position, func(d *fs.Decoder) { last = d.Uint() }); err != nil {
		return err
	}

	var keys [][]byte
	var list []keptEvent
	err := scan(q.v, key1(nil, tagKept, last+1), tagEnd(tagKept), false, func(k, v []byte) (bool, error) {
		keys, list = append(keys, bytes.Clone(k)), append(list, keptEvent{})
		return len(list) < sweptEvents, parse(k, v, list[len(list)-1].decode)
	})
	if err != nil {
		return err
	}

	for i := range list {
		e, err := list[i].open(q.v)
		if err != nil {
			return err
		}
		if e == nil {
			q.v.Delete(keys[i])
		}
	}
	last = 0
	if len(keys) == sweptEvents {
		last = number(keys[len(keys)-1])
	}
	q.v.Set(position, fs.AppendUint(nil, last))
	return nil
}

// An Open is an open event.
type Open struct {
	fs.Invocation
	State fs.FileState // FileWaiting, FileFailed, FileRejected or FileMissing
}

// open returns nil if the rejection or the undo no longer stands.
func (k *keptEvent) open(r kv.Reader) (*Open, error) {
	list, err := getOutcomes(r, k.ino)
	at := slices.IndexFunc(list, func(o outcome) bool {
		isOpen := o.isUndone() || o.verdict == verdictRejected
		return o.ledger == k.ledger && o.call == k.call && isOpen && o.marks&(markDismissed|markSuperseded) == 0
	})
	if err != nil || at < 0 {
		return nil, err
	}

	e := &Open{Invocation: k.inv, State: fs.FileRejected}
	if list[at].isUndone() {
		e.State = fs.FileMissing
	}
	if e.Trigger, err = triggerOfLedger(r, k.ledger); err != nil || e.Trigger == "" {
		return nil, err
	}
	stands, err := isStillAt(r, k.inv.Event.Path, fs.Content{Ino: k.ino, Version: list[at].covers}, list[at].aside != 0 && e.State == fs.FileRejected)
	if !stands {
		return nil, err
	}
	return e, err
}

// triggerOfLedger returns the present name of a ledger's function, or "".
func triggerOfLedger(r kv.Reader, id ledgerID) (name string, err error) {
	err = scan(r, []byte{tagStats}, tagEnd(tagStats), false, func(k, v []byte) (bool, error) {
		var s stats
		err := parse(k, v, s.decode)
		if s.id == id {
			name = string(k[1:])
		}
		return name == "", err
	})
	return name, err
}

// isStillAt reports whether a file has a path, or any with anywhere, and no later content of it has
// arrived there.
func isStillAt(r kv.Reader, p string, file fs.Content, anywhere bool) (bool, error) {
	n, err := getInode(r, file.Ino)
	if err != nil || n.Nlink == 0 || anywhere {
		return err == nil && n.Nlink > 0, unlessNotFound(err)
	}
	_, ino, err := entryAt(r, p)
	return ino == n.Ino && (n.IsDir() || n.Arrived <= file.Version), err
}

// GetOpen returns an event if it is open, and else nil. A dead letter is not if its file has since
// been corrected or taken away.
func GetOpen(r kv.Reader, id fs.InvocationID) (*Open, error) {
	inv, err := GetInvocation(r, id)
	switch {
	case fs.KindOf(err) == fs.KindNotFound:
		var kept keptEvent
		if found, err := load(r, key1(nil, tagKept, id), kept.decode); !found || err != nil {
			return nil, err
		}
		return kept.open(r)
	case err != nil || inv.Lost():
		return nil, err
	case !inv.Dead:
		return &Open{Invocation: inv, State: fs.FileWaiting}, nil
	}

	if e := &inv.Event; e.Type&(fs.EventArrive|fs.EventClose) != 0 {
		file := fs.Content{Ino: e.Ino, Version: e.Version}
		if e.Input.Ino != 0 {
			file = e.Input
		}
		if stands, err := isStillAt(r, e.Path, file, false); !stands || err != nil {
			return nil, err
		}
	}
	return &Open{Invocation: inv, State: fs.FileFailed}, nil
}
