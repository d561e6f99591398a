package metacache

import "github.com/wakefs/wakefs/fs"

// moving is a rename, within a directory, of a file that has no other name: how programs put a finished file in its place. What it does is known like
// what an edit does.
type moving struct {
	from, to  nameIn // equal: it is none
	file, dir keptAttr
	whole     bool // all names of the directory were known
}

// movingLocked looks at a Tx before what it touches is forgotten.
func (k *Cache) movingLocked(tx *fs.Tx) (m moving) {
	if len(tx.Ops) != 1 {
		return m
	}
	op, ok := tx.Ops[0].(*fs.Rename)
	if !ok || op.Parent != op.NewParent || op.Exchange || op.Whiteout != 0 {
		return m
	}
	from, now := nameIn{op.Parent, op.Name}, k.now()
	n := k.names[from]
	file, dir := k.attrs[n.ino], k.attrs[op.Parent]
	if n.made || n.tx != nil || file.attr.Ino == 0 || file.attr.IsDir() || file.attr.Nlink != 1 || dir.attr.Ino == 0 ||
		!k.usableLocked(n.asked, now) || !k.usableLocked(file.asked, now) || !k.usableLocked(dir.asked, now) {
		return m
	}
	return moving{from: from, to: nameIn{op.NewParent, op.NewName}, file: file, dir: dir, whole: k.wholeLocked(op.Parent, now)}
}

// stillLocked tells whether nothing that the rename touches was forgotten since its question.
func (k *Cache) stillLocked(m *moving, q question) bool {
	return m.from != m.to && !k.gone.since(q.gone, nameIn{dir: m.dir.attr.Ino}) && !k.gone.since(q.gone, nameIn{dir: m.file.attr.Ino}) &&
		!k.gone.since(q.gone, m.from) && !k.gone.since(q.gone, m.to)
}

// movedLocked keeps what the rename has made of things.
func (k *Cache) movedLocked(m *moving, time int64) {
	m.file.attr.Version++
	m.file.attr.Ctime = time
	m.dir.attr.Version++
	m.dir.attr.Mtime, m.dir.attr.Ctime = time, time
	k.attrs[m.file.attr.Ino], k.attrs[m.dir.attr.Ino] = m.file, m.dir
	k.names[m.from] = keptName{err: fs.E("lookup", fs.KindNotFound, m.from.name, nil), asked: m.dir.asked}
	k.names[m.to] = keptName{ino: m.file.attr.Ino, asked: m.dir.asked}
	if m.whole {
		k.whole[m.dir.attr.Ino] = m.dir.attr.Version
	}
}
