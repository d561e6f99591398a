package state

import (
	"bytes"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// This file has the operations and reads of fs/object.go.

func (t *txn) applyToObject(op fs.Op, r *fs.OpResult) error {
	switch op := op.(type) {
	case *fs.Publish:
		return t.publish(op, r)
	case *fs.Imply:
		return t.imply(op)
	case *fs.Prune:
		return t.prune(op, r)
	}
	return fs.KindUnsupported
}

func (t *txn) publish(op *fs.Publish, r *fs.OpResult) error {
	dir, err := t.dir(op.Parent)
	if err != nil {
		return err
	}
	n, err := t.file(op.Ino)
	if err != nil {
		return err
	}
	if n.Nlink > 0 || len(op.Digest) > fs.MaxDigest {
		return invalid("inode %d has a name, or its digest of %d bytes is too long", n.Ino, len(op.Digest))
	}
	if err := t.mayOwn(n); err != nil {
		return err
	}
	if old, err := t.child(dir, op.Name); err == nil {
		if err := t.displace(dir, op.Name, old); err != nil {
			return err
		}
		if err := t.noteReplacement(old, n, dir, op.Name); err != nil {
			return err
		}
	} else if err != fs.KindNotFound {
		return err
	}
	n.Digest, n.Mtime = op.Digest, t.tx.Time
	if err := t.link(&fs.Link{Ino: n.Ino, Parent: dir.Ino, Name: op.Name}, r); err != nil {
		return err
	}
	return t.events.emitClosed(n)
}

// displace removes the name of a regular file that another is about to take.
func (t *txn) displace(dir *inode, name string, old *inode) error {
	switch {
	case old.IsDir():
		return fs.KindIsDir
	case !old.IsRegular():
		return fs.KindExists
	}
	if err := t.mayRemove(dir, old); err != nil {
		return err
	}
	t.deleteEntry(dir, name)
	dir.Entries--
	if err := t.events.emitRemoved(dir, name, old, true); err != nil {
		return err
	}
	return t.release(dir, name, old)
}

func (t *txn) imply(op *fs.Imply) error {
	n, err := t.dir(op.Dir)
	if err != nil {
		return err
	}
	if n.Ino == fs.RootIno {
		return invalid("the root cannot be implied")
	}
	parent, err := t.dir(n.Parent)
	if err != nil {
		return err
	}
	if op.Implied && !n.made {
		err = t.mayRemove(parent, n)
	} else {
		err = t.mayEdit(parent)
	}
	if err == nil {
		t.setImplied(n, op.Implied)
	}
	return err
}

// setImplied deletes or makes the object that stands for a directory. History can take that back,
// but the directory keeps its provenance, so that no other undo finds it changed.
func (t *txn) setImplied(n *inode, implied bool) {
	if n.Implied == implied {
		return
	}
	n.Implied = implied
	t.bump(n)
	n.reimplied = t.upgraded() && !n.made && t.revised()
}

func (t *txn) prune(op *fs.Prune, r *fs.OpResult) error {
	n, err := t.dir(op.Dir)
	if err != nil || !n.Implied || n.Entries > 0 || n.HasQuota {
		return err
	}
	// unlink checks before it changes anything
	err = t.unlink(&fs.Unlink{Parent: n.Parent, Name: n.Name, Dir: true}, r)
	if kind := fs.KindOf(err); kind == fs.KindAccess || kind == fs.KindPermission {
		return nil
	}
	return err
}

// Limits of one read, which keeps changes out.
const (
	walkExtentsMax = 32
	walkBytesMax   = 1 << 20 // of xattrs, and of inline data
	keysVisitsMax  = 2048    // directory entries
)

// Walk implements fs.ObjectReader.Walk.
func Walk(r kv.Reader, q *fs.WalkRequest) (fs.Walk, error) {
	w, err := walk(r, q)
	return w, wrapErr("walk", "", err)
}

func walk(r kv.Reader, q *fs.WalkRequest) (w fs.Walk, err error) {
	w = fs.Walk{Room: fs.MaxSize, Steps: make([]fs.WalkStep, 0, min(len(q.Names), 16)+1)}
	for e := (entry{Ino: fs.RootIno}); ; {
		n, err := getInode(r, e.Ino)
		if err != nil {
			return w, dangling(err, e.Ino)
		}
		step, err := walkStep(r, n, &q.Cred)
		if err == nil && n.HasQuota {
			w.Room, err = roomWithin(r, n.Ino, w.Room)
		}
		if err != nil {
			return w, err
		}
		found := len(w.Steps)
		w.Steps = append(w.Steps, step)
		if found == len(q.Names) && step.MayRead {
			return w, walkContent(r, n, q, &w)
		}
		if found == len(q.Names) || !step.MaySearch {
			return w, nil
		}
		if ok, err := load(r, keyName(nil, tagEntry, n.Ino, q.Names[found]), e.decode); err != nil || !ok {
			return w, err
		}
	}
}

// roomWithin lowers room to the bytes that a directory's quota has left.
func roomWithin(r kv.Reader, dir fs.Ino, room int64) (int64, error) {
	q, _, err := getQuota(r, dir)
	if q.MaxBytes > 0 {
		room = min(room, q.MaxBytes-max(q.Bytes, 0))
	}
	return room, err
}

// permitted is Access with the denial as a value.
func permitted(r kv.Reader, n *inode, cred *fs.Cred, mask uint32) (bool, error) {
	err := Access(r, &n.Attr, cred, mask)
	if fs.KindOf(err) == fs.KindAccess {
		return false, nil
	}
	return err == nil, err
}

func walkStep(r kv.Reader, n *inode, cred *fs.Cred) (s fs.WalkStep, err error) {
	s = fs.WalkStep{Attr: n.Attr, Empty: n.IsDir() && n.Entries == 0}
	if s.MayRead, err = permitted(r, n, cred, MayRead); err == nil {
		s.MayWrite, err = permitted(r, n, cred, MayWrite)
	}
	if !s.MayRead {
		s.Attr.Digest = ""
	}
	if err == nil && n.IsDir() {
		s.MaySearch, err = permitted(r, n, cred, MayExec)
	}
	return s, err
}

// walkContent adds the xattrs and extents that q asks for.
func walkContent(r kv.Reader, n *inode, q *fs.WalkRequest, w *fs.Walk) error {
	if len(q.Xattrs) > 0 && n.Xattrs > 0 {
		size := 0
		err := scan(r, key1(nil, tagXattr, n.Ino), key1(nil, tagXattr, n.Ino+1), false, func(k, v []byte) (bool, error) {
			name := string(k[9:])
			if slices.ContainsFunc(q.Xattrs, func(p string) bool { return strings.HasPrefix(name, p) }) {
				size += len(v)
				if size <= walkBytesMax {
					w.Xattrs = append(w.Xattrs, fs.Xattr{Name: name, Value: bytes.Clone(v)})
				}
			}
			return true, nil
		})
		if err != nil {
			return err
		}
	}
	if !q.Extents || !n.IsRegular() || n.Extents > walkExtentsMax {
		return nil
	}
	size := 0
	err := walkExtents(r, n.Ino, 0, n.ExtEnd, func(e fs.Extent) bool {
		size += len(e.Inline)
		e.Inline = bytes.Clone(e.Inline)
		w.Extents = append(w.Extents, e)
		return size <= walkBytesMax
	})
	w.AllExtents = size <= walkBytesMax
	if !w.AllExtents {
		w.Extents = nil
	}
	return err
}

// Keys implements fs.ObjectReader.Keys.
func Keys(r kv.Reader, q *fs.KeysRequest) (fs.Keys, error) {
	dir, err := getDir(r, q.Dir)
	if err == nil {
		err = Access(r, &dir.Attr, &q.Cred, MayRead|MayExec)
	}
	if err == nil && q.Limit <= 0 {
		err = invalid("the limit %d is not positive", q.Limit)
	}
	if err != nil {
		return fs.Keys{}, wrapErr("keys", "", err)
	}
	l := keyLister{r: r, q: q, list: make([]fs.Dirent, 0, min(uint64(q.Limit), dir.Entries, keysVisitsMax))}
	if err := l.listDir(q.Dir, "", q.Prefix, q.After); err != nil {
		return fs.Keys{}, wrapErr("keys", "", err)
	}
	if !l.full() {
		l.at = ""
	}
	return fs.Keys{List: l.list, Next: l.at}, nil
}

// keyLister lists a tree in the order of its keys. Entries are stored by name, but a directory a
// sorts as "a/", behind a-1 and a.txt. So it waits on a stack until the scan has passed those.
type keyLister struct {
	r      kv.Reader
	q      *fs.KeysRequest
	list   []fs.Dirent
	visits int
	at     string // no key up to this one is still to be listed
}

func (l *keyLister) full() bool { return len(l.list) >= l.q.Limit || l.visits >= keysVisitsMax }

// listDir lists a directory whose own key is path. prefix and after are relative to it.
func (l *keyLister) listDir(dir fs.Ino, path, prefix, after string) error {
	waiting, err := l.resume(dir, path, prefix, after)
	lo, hi := keyName(nil, tagEntry, dir, prefix), kv.PrefixEnd(keyName(nil, tagEntry, dir, prefix))
	if i := strings.IndexByte(after, '/'); i >= 0 {
		after = after[:i+1]
	}
	if after >= prefix {
		lo = append(keyName(nil, tagEntry, dir, after), 0)
	}
	// visitBefore visits the waiting directories that sort before a name.
	visitBefore := func(name string) {
		for n := len(waiting); n > 0 && err == nil && !l.full() && (name == "" || waiting[n-1].Name < name); n-- {
			err = l.visitDir(path+waiting[n-1].Name, waiting[n-1].Attr, "", true)
			waiting = waiting[:n-1]
		}
	}
	// Batches start small, since a few subdirectories may fill the page.
	for batch := 32; err == nil && !l.full() && bytes.Compare(lo, hi) < 0; batch *= 4 {
		want := min(batch, l.q.Limit-len(l.list), keysVisitsMax)
		var entries []fs.Dirent
		entries, err = entriesBetween(l.r, lo, hi, want)
		for i := range entries {
			e := &entries[i]
			visitBefore(e.Name)
			if err != nil || l.full() {
				return err
			}
			l.visits++
			l.at = path + e.Name
			if e.Attr.IsDir() {
				waiting = append(waiting, fs.Dirent{Name: e.Name + "/", Attr: e.Attr})
			} else if e.Attr.IsRegular() {
				err = l.visitFile(e.Attr.Ino)
			}
		}
		if len(entries) < want {
			break
		}
		lo, batch = append(keyName(nil, tagEntry, dir, entries[want-1].Name), 0), want
	}
	visitBefore("")
	return err
}

// resume deals with the entries whose names do not sort behind after, but whose keys may. Those are
// directories whose names are prefixes of it. It finishes the one that after lies in, and returns
// the others as the stack.
func (l *keyLister) resume(dir fs.Ino, path, prefix, after string) (waiting []fs.Dirent, err error) {
	first, rest, inside := strings.Cut(after, "/")
	for end := 1; end <= min(len(first), fs.MaxName); end++ {
		name := first[:end]
		if end < len(first) && first[end] > '/' || !strings.HasPrefix(name, prefix) {
			continue
		}
		var e entry
		if ok, err := load(l.r, keyName(nil, tagEntry, dir, name), e.decode); err != nil {
			return nil, err
		} else if !ok || e.Type != fs.ModeDir {
			continue
		}
		attr := fs.Attr{Ino: e.Ino, Mode: e.Type}
		if end == len(first) && inside {
			return waiting, l.visitDir(path+name+"/", attr, rest, false)
		}
		waiting = append(waiting, fs.Dirent{Name: name + "/", Attr: attr})
	}
	return waiting, nil
}

func (l *keyLister) visitFile(ino fs.Ino) error {
	n, err := getInode(l.r, ino)
	if err != nil {
		return dangling(err, ino)
	}
	attr := n.Attr
	readable, err := permitted(l.r, n, &l.q.Cred, MayRead)
	if !readable {
		attr.Digest = ""
	}
	l.list = append(l.list, fs.Dirent{Name: l.at, Attr: attr})
	return err
}

// visitDir lists a directory, if itself is set, and then what it has behind after.
func (l *keyLister) visitDir(key string, attr fs.Attr, after string, itself bool) error {
	if itself {
		l.at = key
	}
	if l.q.Shallow {
		if itself {
			l.list = append(l.list, fs.Dirent{Name: key, Attr: attr})
		}
		return nil
	}
	n, err := getInode(l.r, attr.Ino)
	if err != nil {
		return dangling(err, attr.Ino)
	}
	if itself && (!n.Implied || n.Entries == 0) {
		l.list = append(l.list, fs.Dirent{Name: key, Attr: n.Attr})
	}
	if ok, err := permitted(l.r, n, &l.q.Cred, MayRead|MayExec); !ok || n.Entries == 0 || len(key) > fs.MaxKey {
		return err
	}
	return l.listDir(n.Ino, key, "", after)
}

// entriesBetween returns the first limit directory entries in [lo, hi), with numbers and types.
func entriesBetween(r kv.Reader, lo, hi []byte, limit int) (list []fs.Dirent, err error) {
	err = scan(r, lo, hi, false, func(k, v []byte) (bool, error) {
		var e entry
		err := parse(k, v, e.decode)
		list = append(list, fs.Dirent{Name: string(k[9:]), Attr: fs.Attr{Ino: e.Ino, Mode: e.Type}})
		return len(list) < limit, err
	})
	return list, err
}
