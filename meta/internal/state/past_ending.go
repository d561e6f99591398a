package state

import (
	"math"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// endingOf implements fs.EndingXattr.
func endingOf(r kv.Reader, ino fs.Ino) (e fs.Ending, err error) {
	p, err := findPast(r, ino)
	if err != nil {
		return e, err
	}

	record := p.at
	if p.n.IsDir() {
		e, err = lastQuota(r, p.n)
	} else if p.takenFrom == 0 {
		e.Replaced, err = wasReplaced(r, p.n.Ino)
	}
	if err == nil && p.n.IsDir() && inTrash(ino) {
		record, err = lastRemoval(r, ino)
	}
	if err != nil || record == 0 || !inTrash(ino) {
		return e, err
	}

	h, err := getHold(r, record)
	if isJob(h.Actor) {
		e.Job = h.Actor
	}
	return e, unlessNotFound(err)
}

// wasReplaced reports whether a file has lost its last name to a file of the same owner.
func wasReplaced(r kv.Reader, ino fs.Ino) (bool, error) {
	last, _, err := lastRights(r, ino)
	return last.replaced.name != "", unlessNotFound(err)
}

// Predecessor returns the file that an inode, which may be in the past, has replaced. That is 0 if
// there is none, or if an undo has brought that file back. KindNotFound.
func Predecessor(r kv.Reader, ino fs.Ino) (fs.Ino, error) {
	n, err := presentOrPast(r, ino)
	if err != nil || n.Replaces == 0 {
		return 0, wrapErr("history", "", err)
	}
	replaced, err := wasReplaced(r, n.Replaces)
	if !replaced {
		return 0, wrapErr("history", "", err)
	}
	return n.Replaces, nil
}

// lastQuota returns the quota that a directory of the past has now, or had when it was removed.
func lastQuota(r kv.Reader, dir *inode) (fs.Ending, error) {
	now, err := getInode(r, dir.Ino)
	if err == nil && now.Nlink > 0 {
		q, has, err := getQuota(r, dir.Ino)
		return fs.Ending{HadQuota: has, MaxBytes: q.MaxBytes, MaxFiles: q.MaxFiles}, err
	}
	if unlessNotFound(err) != nil {
		return fs.Ending{}, err
	}

	unknown := fs.Ending{HadQuota: dir.HasQuota}
	removal, err := newestPin(r, dir.Ino, 0, math.MaxUint64)
	if err != nil || removal.show == 0 {
		return unknown, unlessNotFound(err)
	}
	h, err := getHold(r, removal.hold)
	for i := range h.Steps {
		if s := &h.Steps[i]; s.Kind == StepRemove && s.Ino == dir.Ino {
			return fs.Ending{HadQuota: s.quota.set, MaxBytes: s.quota.bytes, MaxFiles: s.quota.files}, nil
		}
	}
	return unknown, unlessNotFound(err)
}
