package state

import (
	"bytes"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// This file says whether an event is open (fs/stage.go). A rejected event has left the queue, so a
// copy stays under tagRejected. The record of its file alone decides whether the rejection stands.
// Each new rejection deletes up to sweepRejections copies that no longer do, so these do not add up.

const sweepRejections = 2

// A keptRejection is such a copy. It has no reason, which may quote the file.
type keptRejection struct {
	ledger ledgerID
	ino    fs.Ino // has the record
	inv    fs.Invocation
}

func (k *keptRejection) append(b []byte) []byte {
	return k.inv.Append(fs.AppendUint(fs.AppendUint(b, k.ledger), k.ino))
}

func (k *keptRejection) decode(d *fs.Decoder) {
	k.ledger, k.ino = ledgerID(d.Uint()), fs.Ino(d.Uint())
	k.inv.Decode(d)
}

// keepRejection stores the event of a call that has rejected its file, which is now n.
func (q *txQueue) keepRejection(inv *fs.Invocation, s *stats, n *inode) error {
	if n.Nlink == 0 || s.id == 0 || !q.revised() {
		return nil
	}
	if err := q.sweepRejections(); err != nil {
		return err
	}

	kept := keptRejection{s.id, n.Ino, fs.Invocation{ID: inv.ID, Trigger: inv.Trigger, Event: inv.Event, Descent: inv.Descent}}
	q.v.Set(key1(nil, tagRejected, inv.ID), kept.append(nil))
	return nil
}

// sweepRejections examines the copies in a circle. Its position is stored as invocation 0.
func (q *txQueue) sweepRejections() error {
	position, last := key1(nil, tagRejected, uint64(0)), uint64(0)
	if _, err := load(q.v, position, func(d *fs.Decoder) { last = d.Uint() }); err != nil {
		return err
	}

	var keys [][]byte
	var list []keptRejection
	err := scan(q.v, key1(nil, tagRejected, last+1), tagEnd(tagRejected), false, func(k, v []byte) (bool, error) {
		keys, list = append(keys, bytes.Clone(k)), append(list, keptRejection{})
		return len(list) < sweepRejections, parse(k, v, list[len(list)-1].decode)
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
	if last = 0; len(keys) == sweepRejections {
		last = number(keys[len(keys)-1])
	}
	q.v.Set(position, fs.AppendUint(nil, last))
	return nil
}

// An Open is an open event.
type Open struct {
	fs.Invocation
	State fs.FileState // FileWaiting, FileFailed or FileRejected
}

// open returns nil if the rejection no longer stands.
func (k *keptRejection) open(r kv.Reader) (*Open, error) {
	list, err := getOutcomes(r, k.ino)
	at := slices.IndexFunc(list, func(o outcome) bool {
		isEnded := o.undone || o.marks&(markDismissed|markSuperseded) != 0
		return o.ledger == k.ledger && o.call == k.inv.ID && o.verdict == verdictRejected && !isEnded
	})
	if err != nil || at < 0 {
		return nil, err
	}

	e := &Open{Invocation: k.inv, State: fs.FileRejected}
	if e.Trigger, err = triggerOfLedger(r, k.ledger); err != nil || e.Trigger == "" {
		return nil, err
	}
	stands, err := isStillAt(r, k.inv.Event.Path, fs.Content{Ino: k.ino, Version: list[at].covers}, list[at].aside != 0)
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
		var kept keptRejection
		if found, err := load(r, key1(nil, tagRejected, id), kept.decode); !found || err != nil {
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
