package state

import (
	"cmp"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// A QueueIndex finds the arrivals of an inode and the events at a path, for which the queue has no
// index of its own. It reads each invocation once and keeps 24 bytes of it, so a reader that keeps
// one pays little for a long backlog. Each hit is checked against the view.
//
// The zero value is empty. It must be used on the views of one file system, none older than the
// last, and is not safe for concurrent use.
type QueueIndex struct {
	next   fs.InvocationID                // all earlier invocations have been read
	queued []queuedFile                   // the arrivals and the events of folders, sorted
	others []queuedFile                   // all other events
	lost   map[pathHash][]fs.InvocationID // the letters with fs.StageLost, oldest first
}

type queuedFile struct {
	ino  fs.Ino
	id   fs.InvocationID
	path pathHash
}

func compareQueued(a, b queuedFile) int {
	return cmp.Or(cmp.Compare(a.ino, b.ino), cmp.Compare(a.id, b.id))
}

// update reads the invocations that are new in a view. One that is retried or moved to another
// trigger keeps its ID, or gets a new one.
func (x *QueueIndex) update(r kv.Reader) error {
	c, err := GetCounters(r)
	if err != nil {
		return err
	}
	live := uint64(0)
	if err := eachStats(r, func(s *stats) { live += s.Backlog + s.Dead }); err != nil {
		return err
	}
	if mostHaveEnded := uint64(len(x.queued)+len(x.others)) > 2*live; mostHaveEnded || c.NextInvocation < x.next {
		*x = QueueIndex{}
	}

	known, knownOthers := len(x.queued), len(x.others)
	var lost []queuedFile
	for _, tag := range []byte{tagInvocation, tagLetter} {
		err := scan(r, key1(nil, tag, x.next), tagEnd(tag), false, func(k, v []byte) (bool, error) {
			var inv fs.Invocation
			err := parse(k, v, inv.Decode)
			file := queuedFile{inv.Event.Ino, inv.ID, hashOf(0, inv.Event.Path)}
			if inv.Lost() {
				lost = append(lost, file)
			}
			if inv.Event.Type&(fs.EventArrive|fs.EventFolder) != 0 {
				x.queued = append(x.queued, file)
			} else {
				x.others = append(x.others, file)
			}
			return true, err
		})
		if err != nil {
			x.queued, x.others = x.queued[:known], x.others[:knownOthers]
			return err
		}
	}

	if len(x.queued) > known {
		slices.SortFunc(x.queued, compareQueued)
	}
	if x.lost == nil {
		x.lost = make(map[pathHash][]fs.InvocationID)
	}
	for _, letter := range lost {
		x.lost[letter.path] = append(x.lost[letter.path], letter.id)
	}
	x.next = c.NextInvocation
	return nil
}

// events returns the invocations of an inode that a view has, oldest first.
func (x *QueueIndex) events(r kv.Reader, ino fs.Ino) (list []fs.Invocation, err error) {
	first, _ := slices.BinarySearchFunc(x.queued, queuedFile{ino: ino}, compareQueued)
	for i := first; i < len(x.queued) && x.queued[i].ino == ino; i++ {
		inv, err := GetInvocation(r, x.queued[i].id)
		if err == nil {
			list = append(list, inv)
		} else if fs.KindOf(err) != fs.KindNotFound {
			return nil, err
		}
	}
	return list, nil
}

// newestAt returns the newest arrival at a path that a view has, or nil.
func (x *QueueIndex) newestAt(r kv.Reader, p string) (newest *fs.Invocation, err error) {
	hash := hashOf(0, p)
	for _, q := range x.queued {
		if q.path != hash || (newest != nil && q.id < newest.ID) {
			continue
		}

		inv, err := GetInvocation(r, q.id)
		// The ID of a lost version's letter says nothing of when that arrived.
		if err == nil && inv.Event.Type == fs.EventArrive && inv.Event.Path == p && !inv.Lost() {
			newest = &inv
		} else if err != nil && fs.KindOf(err) != fs.KindNotFound {
			return nil, err
		}
	}
	return newest, nil
}

// EventsAt returns the newest waiting event and the newest dead letter of each trigger at a path,
// oldest first. r must be a snapshot.
func (x *QueueIndex) EventsAt(r kv.Reader, p string) (list []fs.Invocation, err error) {
	if err := x.update(r); err != nil {
		return nil, wrapErr("events", p, err)
	}

	var ids []fs.InvocationID
	hash := hashOf(0, p)
	for _, files := range [][]queuedFile{x.queued, x.others} {
		for _, q := range files {
			if q.path == hash {
				ids = append(ids, q.id)
			}
		}
	}
	slices.Sort(ids)

	for _, id := range slices.Backward(ids) {
		inv, err := GetInvocation(r, id)
		if err != nil && fs.KindOf(err) != fs.KindNotFound {
			return nil, err
		}
		isNewer := func(other fs.Invocation) bool { return other.Trigger == inv.Trigger && other.Dead == inv.Dead }
		if err == nil && inv.Event.Path == p && !slices.ContainsFunc(list, isNewer) {
			list = append(list, inv)
		}
	}
	slices.Reverse(list)
	return list, nil
}
