package state

import (
	"errors"
	"math"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// This file has what the leader needs to keep a Tx from overtaking an expansion (event_folders.go).

// unfoldedNote holds an invocation ID below which no folder event is pending, so that a new leader
// need not read a long queue. It is raised after every unfoldedEvery invocations.
const (
	unfoldedNote  = "unfolded"
	unfoldedEvery = 4096
)

func (t *txn) noteUnfolded() {
	due := t.first.NextInvocation/unfoldedEvery != t.c.NextInvocation/unfoldedEvery
	if due && t.m.Guard == nil && t.revised() {
		t.v.Set(NoteKey(unfoldedNote), fs.AppendUint(nil, t.first.NextInvocation))
	}
}

// guard asks Machine.Guard about the entries and inodes that the Tx has changed, and its events.
// Their new paths suffice: where a path has changed, so has an entry on it.
func (t *txn) guard() error {
	if t.m.Guard == nil {
		return nil
	}
	ask := func(path string, withContents bool) error {
		return t.m.Guard(func(folder string) bool { return Within(path, folder) || withContents && Within(folder, path) })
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
			err = ask(below(p, at.Name), true)
		}
		if err != nil {
			return err
		}
	}

	for i := range t.events.list {
		e := &t.events.list[i]
		if err := ask(e.path, t.changesAccess(e)); err != nil {
			return err
		}
	}

	for _, n := range t.inodes.list {
		if n.gone || n.Nlink == 0 || n.Version == n.was.version {
			continue
		}
		if err := t.eachPath(n, math.MaxInt, func(p string) error { return ask(p, false) }); err != nil {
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

// UnfinishedFolders returns the pending folder events, whichever release has queued them. It leaves
// corrupt records to Check.
func UnfinishedFolders(r kv.Reader) (list []fs.Invocation, err error) {
	note, err := Note(r, unfoldedNote)
	if err != nil {
		return nil, err
	}
	from := (&fs.Decoder{B: note}).Uint()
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
