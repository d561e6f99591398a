package state

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// A batch that postpones an arrival must learn if a user takes the file back. The function cannot
// find that out later: a file that was deleted at the event's path looks the same as a file that
// was moved away and deleted elsewhere. So the unlink records the deletion in the invocation.
//
// From its first postponement on, an invocation follows its file (fs.Invocation.Follows), and an
// index leads from the file to the invocation. When the file loses its last name at the event's
// path:
//
//   - by an unlink, the invocation becomes Deleted;
//   - to another file, the invocation follows that file, because users see one file.
//
// Nothing else changes the invocation. Release 0.9.0 dropped both fields and left the index entry,
// so a gap in the record reads as "not deleted".
//
// The index also has the arrivals whose versions may get lost (outcome_lost.go).

// maxFollowers limits how many invocations one unlink or replacement changes, the newest first.
const maxFollowers = 2000

func keyFollower(file fs.Ino, id fs.InvocationID) []byte {
	return binary.BigEndian.AppendUint64(key1(nil, tagFollower, file), uint64(id))
}

func (q *txQueue) indexFollower(inv *fs.Invocation) {
	if inv.Follows != 0 && q.revised() {
		q.v.Set(keyFollower(inv.Follows, inv.ID), nil)
	}
	if inv.Announced.Indexed {
		q.v.Set(keyFollower(inv.Event.Ino, inv.ID), nil)
	}
}

func (q *txQueue) unindexFollower(inv *fs.Invocation) {
	if inv.Follows != 0 && q.revised() {
		q.v.Delete(keyFollower(inv.Follows, inv.ID))
	}
	q.unindexAnnounced(inv)
}

func (q *txQueue) unindexAnnounced(inv *fs.Invocation) {
	if inv.Announced.Indexed {
		q.v.Delete(keyFollower(inv.Event.Ino, inv.ID))
	}
}

// beginToFollow lets an arrival that a batch postpones for the first time follow the regular file n
// at its path, unless n is a later file that the call has not seen.
func (t *txn) beginToFollow(inv *fs.Invocation, n *inode) {
	w := t.m.triggers.named(inv.Trigger)
	isFirst := w != nil && w.batches && inv.Event.Type == fs.EventArrive && inv.Event.Step == 1
	if isFirst && (n.Ino == inv.Event.Ino || t.hasTouched(n)) {
		inv.Follows = n.Ino
		t.queue.indexFollower(inv)
	}
}

// noteLostName updates the followers of a file that has just lost a name. successor is the file
// that takes the name, or nil for an unlink.
func (t *txn) noteLostName(dir *inode, name string, n, successor *inode) error {
	if err := t.noteDestroyed(n, successor != nil); err != nil {
		return err
	}
	formerPath := func() (string, error) {
		folder, err := t.path(dir)
		return below(folder, name), err
	}
	if n.Nlink == 0 && n.IsRegular() {
		limit := maxDeletedParts
		if successor != nil {
			limit = maxOverwrittenParts
		}
		if err := t.announceDestroyed(n, limit, formerPath); err != nil {
			return err
		}
	}

	mayHaveFollowers := slices.ContainsFunc(t.m.triggers.list, func(w subscriber) bool { return w.batches })
	if !mayHaveFollowers || n.Nlink > 0 || !n.IsRegular() || t.replay {
		return nil
	}

	ids, err := t.queue.followersOf(n.Ino)
	if err != nil || len(ids) == 0 || !t.revised() {
		return err
	}
	former, err := formerPath()
	if err != nil {
		return err
	}

	for _, id := range ids {
		inv, err := GetInvocation(t.v, id)
		if err != nil && fs.KindOf(err) != fs.KindNotFound {
			return err
		}
		if inv.Follows == n.Ino && inv.Event.Path == former {
			t.queue.passOn(&inv, successor)
		}
	}
	return nil
}

func (q *txQueue) followersOf(file fs.Ino) (ids []fs.InvocationID, err error) {
	err = scan(q.v, key1(nil, tagFollower, file), key1(nil, tagFollower, file+1), true, func(k, _ []byte) (bool, error) {
		ids = append(ids, lastID(k))
		return len(ids) < maxFollowers, nil
	})
	return ids, err
}

// passOn lets an invocation follow the successor of its file, or marks it if there is none.
func (q *txQueue) passOn(inv *fs.Invocation, successor *inode) {
	q.unindexFollower(inv)
	inv.Follows, inv.Deleted = 0, successor == nil
	if successor != nil {
		inv.Follows = successor.Ino
	}

	tag := byte(tagInvocation)
	if inv.Dead {
		tag = tagLetter
	}
	q.putInvocation(tag, inv)
}

// dropStrayFollowers deletes the index entries whose invocations were deleted without being read.
func (q *txQueue) dropStrayFollowers() error {
	var keys [][]byte
	err := scan(q.v, []byte{tagFollower}, tagEnd(tagFollower), false, func(k, _ []byte) (bool, error) {
		keys = append(keys, bytes.Clone(k))
		return true, nil
	})
	if err != nil {
		return err
	}

	for _, k := range keys {
		_, err := GetInvocation(q.v, lastID(k))
		if err != nil && fs.KindOf(err) != fs.KindNotFound {
			return err
		}
		if err != nil && q.revised() {
			q.v.Delete(k)
		}
	}
	return nil
}
