package state

import (
	"errors"
	"math"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/meta/kv"
)

// This file has what the leader needs to keep a Tx from overtaking an expansion (folders.go).

// A Guard may refuse a Tx by a path that it changes. With deep, the change concerns all that is
// below the path too.
type Guard func(path string, deep bool) error

// guard calls Machine.Guard for the entries and inodes that the Tx has changed, and for its events.
// Their new paths suffice: where a path has changed, so has an entry on it.
func (t *txn) guard() error {
	if t.m.Guard == nil {
		return nil
	}

	for _, at := range t.entries {
		dir, err := t.inode(at.Parent)
		if err == fs.KindNotFound {
			continue
		}
		if err != nil {
			return err
		}
		p, err := t.path(dir)
		if err == nil && p != "" {
			err = t.m.Guard(below(p, at.Name), true)
		}
		if err != nil {
			return err
		}
	}

	for i := range t.events {
		e := &t.events[i]
		if err := t.m.Guard(e.path, t.changesAccess(e)); err != nil {
			return err
		}
	}

	for _, n := range t.inodes.list {
		if n.gone || n.Nlink == 0 || n.Version == n.was.version {
			continue
		}
		if err := t.eachPath(n, math.MaxInt, func(p string) error { return t.m.Guard(p, false) }); err != nil {
			return err
		}
	}
	return nil
}

// changesAccess reports whether an event is about a folder whose permissions the Tx has changed.
func (t *txn) changesAccess(e *event) bool {
	was, is := e.before, e.n
	return was != nil && (was.Mode != is.Mode || was.UID != is.UID || was.GID != is.GID ||
		t.v.Changed(keyName(nil, tagXattr, is.Ino, acl.Access)))
}

// FolderEvents returns the pending folder events from an ID on. It leaves corrupt records to Check.
func FolderEvents(r kv.Reader, from fs.InvocationID) (list []fs.Invocation, err error) {
	err = scan(r, key1(nil, tagInvocation, from), tagEnd(tagInvocation), false, func(k, v []byte) (bool, error) {
		var inv fs.Invocation
		if parse(k, v, inv.Decode) == nil && inv.Event.Type == fs.EventFolder {
			list = append(list, inv)
		}
		return true, nil
	})
	return list, err
}

// FolderPaths returns the paths below which nothing may change until these folder events are
// expanded: where each folder is, and where it was if a trigger watches that place.
func FolderPaths(r kv.Reader, list []fs.Invocation) ([]string, error) {
	var triggers matcher
	if err := triggers.refresh(r, 1, false); errors.Is(err, kv.ErrIO) {
		return nil, err
	}

	var paths []string
	for i := range list {
		e := &list[i].Event
		now, err := Path(r, e.Ino)
		if errors.Is(err, kv.ErrIO) {
			return nil, err
		}
		if err == nil { // otherwise it is removed, or corrupt, which its expansion reports
			paths = append(paths, now)
		}
		if slices.ContainsFunc(triggers.list, func(w subscriber) bool { return w.near(0, e.OldPath) }) {
			paths = append(paths, e.OldPath)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths), nil
}

// Overlaps reports whether a change that a Guard is told of concerns a folder or its contents.
func Overlaps(path string, deep bool, folder string) bool {
	return isBelow(path, folder) || deep && isBelow(folder, path)
}
