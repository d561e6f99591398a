package metacache

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/session"
)

// Propose implements fs.Meta. Nobody tells a session of its own changes: it works out what they do to what it keeps.
func (k *Cache) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	if session.OnlyAnnounces(tx) {
		return k.Meta.Propose(ctx, tx, wait)
	}
	if !k.on.Load() {
		res, err := k.Meta.Propose(ctx, tx, wait)
		if k.on.Load() { // something from before it may be kept by now
			k.mu.Lock()
			k.clearLocked()
			k.mu.Unlock()
		}
		return res, err
	}
	var t touched
	k.mu.Lock()
	k.touchedLocked(tx, &t)
	m := k.movingLocked(tx)
	e := k.editLocked(tx, &t)
	q := k.askLocked()
	k.mu.Unlock()
	res, err := k.Meta.Propose(ctx, tx, wait)
	k.mu.Lock()
	defer k.mu.Unlock()
	news := k.newsLocked(tx, &res, q)
	moved := err == nil && k.stillLocked(&m, q)
	undisturbed := !k.gone.since(q.gone, nameIn{dir: e.at.dir})
	for i := range res.Ops {
		t.inodes = append(t.inodes, res.Ops[i].Attr.Ino)
	}
	if e.tx == nil {
		k.dropLocked(&t)
	} else {
		k.editedLocked(&e, &t, &res, err, undisturbed)
	}
	if moved {
		k.movedLocked(&m, tx.Time)
	}
	for _, n := range news {
		k.keepLocked(k.askedLocked(q), n.name, n.attr, nil)
		if n.name.name == "" && n.attr.IsDir() {
			k.sameNamesLocked(n.attr)
		}
	}
	return res, err
}

// sameNamesLocked notes that the last change of a directory was one of its attributes: what is in it is known as before.
func (k *Cache) sameNamesLocked(dir *fs.Attr) {
	if version, ok := k.whole[dir.Ino]; ok && version+1 == dir.Version {
		k.whole[dir.Ino] = dir.Version
	}
	if l := k.lists[dir.Ino]; l.version+1 == dir.Version {
		l.version = dir.Version
		k.lists[dir.Ino] = l
	}
}

// news is what the answer to a Tx tells.
type news struct {
	name nameIn // that the Tx gave the inode, if any
	attr *fs.Attr
}

// newsLocked picks what is still true of an answer.
func (k *Cache) newsLocked(tx *fs.Tx, res *fs.Result, q question) (list []news) {
	for i := range min(len(tx.Ops), len(res.Ops)) {
		n := news{attr: &res.Ops[i].Attr}
		switch op := tx.Ops[i].(type) {
		case *fs.Create:
			n.name = nameIn{op.Parent, op.Name}
		case *fs.Link:
			n.name = nameIn{op.Parent, op.Name}
		case *fs.SetAttr, *fs.SetXattr, *fs.Commit:
		default:
			continue
		}
		if n.attr.Ino != 0 && !k.gone.since(q.gone, nameIn{dir: n.attr.Ino}) && (n.name.name == "" || !k.gone.since(q.gone, n.name)) {
			list = append(list, n)
		}
	}
	return list
}

// askedLocked is a question of then of which nothing was forgotten since.
func (k *Cache) askedLocked(q question) question { return question{q.asked, k.gone.next} }

// touched is what a Tx changes.
type touched struct {
	inodes []fs.Ino
	names  []nameIn
	all    bool // nobody knows
}

func (t *touched) name(dir fs.Ino, name string) {
	t.inodes = append(t.inodes, dir)
	t.names = append(t.names, nameIn{dir, name})
}

func (k *Cache) touchedLocked(tx *fs.Tx, t *touched) {
	for _, op := range tx.Ops {
		switch op := op.(type) {
		case *fs.Create:
			t.name(op.Parent, op.Name)
		case *fs.Link:
			t.name(op.Parent, op.Name)
			t.inodes = append(t.inodes, op.Ino)
		case *fs.Unlink:
			t.name(op.Parent, op.Name)
		case *fs.Rename:
			from, to := k.names[nameIn{op.Parent, op.Name}].ino, k.names[nameIn{op.NewParent, op.NewName}].ino
			t.all = t.all || from == 0 || op.Exchange && to == 0 // what moves has a new ctime
			t.inodes = append(t.inodes, from, to)
			t.name(op.Parent, op.Name)
			t.name(op.NewParent, op.NewName)
		case *fs.SetAttr:
			t.inodes = append(t.inodes, op.Ino)
		case *fs.SetXattr:
			t.inodes = append(t.inodes, op.Ino)
		case *fs.Commit:
			t.inodes = append(t.inodes, op.Ino)
		case *fs.Punch:
			t.inodes = append(t.inodes, op.Ino)
		case *fs.Clone:
			t.inodes = append(t.inodes, op.Dst)
		case *fs.Alloc:
		default:
			t.all = true
		}
	}
}

// dropLocked forgets what a Tx changes.
func (k *Cache) dropLocked(t *touched) {
	if t.all {
		k.clearLocked()
		return
	}
	for _, ino := range t.inodes {
		k.forgetAttrLocked(ino)
	}
	for _, n := range t.names {
		k.forgetNameLocked(n)
	}
}

// edit is a Tx that makes or removes one name, and no more: most do. What it does to the directory is known.
type edit struct {
	tx  *fs.Tx // nil: it is none
	at  nameIn
	dir keptAttr // the directory before, if it was kept
}

// editLocked forgets what a Tx is about to change, but for a directory of which all names are known: there it notes that this one is about to change.
func (k *Cache) editLocked(tx *fs.Tx, t *touched) (e edit) {
	if len(tx.Ops) == 1 && len(t.names) == 1 && t.names[0].name != "" {
		e = edit{tx, t.names[0], k.attrs[t.names[0].dir]}
	}
	version, whole := k.whole[e.at.dir]
	before := k.names[e.at]
	k.dropLocked(t)
	if e.tx != nil && whole && before.tx == nil {
		k.whole[e.at.dir] = version
		k.names[e.at] = keptName{made: true, tx: tx}
	}
	return e
}

// editedLocked brings what is kept to what an edit has made of it: each new file would cost questions otherwise.
func (k *Cache) editedLocked(e *edit, t *touched, res *fs.Result, err error, undisturbed bool) {
	version, whole := k.whole[e.at.dir]
	whole = whole && k.names[e.at].tx == e.tx
	k.dropLocked(t)
	if err != nil || len(res.Ops) != 1 {
		return
	}
	made := &res.Ops[0].Attr
	create, removed := false, false
	switch e.tx.Ops[0].(type) {
	case *fs.Create:
		create = true
	case *fs.Unlink:
		removed = true
	}
	if whole {
		k.whole[e.at.dir] = version + 1
		if !removed { // until it is asked for, or the answer says so
			k.names[e.at] = keptName{ino: made.Ino, made: true}
		}
	}
	if create && made.IsDir() {
		k.whole[made.Ino] = made.Version // it is empty
	}
	if dir := e.dir; dir.attr.Ino != 0 && undisturbed {
		switch {
		case create && made.IsDir():
			dir.attr.Nlink++
		case removed && made.IsDir():
			dir.attr.Nlink--
		}
		dir.attr.Mtime, dir.attr.Ctime = e.tx.Time, e.tx.Time
		dir.attr.Version++
		k.attrs[dir.attr.Ino] = dir
	}
}
