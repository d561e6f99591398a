package session

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/kept"
)

// lockRecords mirrors heldLocks in kept memory, with one record for each owner and file.
// heldLocks.mu guards it.
type lockRecords struct {
	memory  *kept.Memory
	byOwner map[fs.Lock]*kept.Cell
	scratch []byte
}

func ownerOf(l *fs.Lock) fs.Lock { return fs.Lock{Ino: l.Ino, Flock: l.Flock, Owner: l.Owner} }

// save records those of all locks that belong to an owner. r may be nil.
func (r *lockRecords) save(owner fs.Lock, all []fs.Lock) {
	if r == nil {
		return
	}
	b := fs.AppendUint(r.scratch[:0], owner.Ino)
	b = fs.AppendBool(b, owner.Flock)
	b = fs.AppendUint(b, owner.Owner)
	empty := len(b)
	for i := range all {
		if l := &all[i]; sameOwner(l, &owner) {
			b = fs.AppendUint(b, l.Type)
			b = fs.AppendInt(b, l.Start)
			b = fs.AppendInt(b, l.End)
			b = fs.AppendUint(b, l.PID)
		}
	}
	r.scratch = b
	if len(b) == empty {
		r.memory.Free(r.byOwner[owner])
		delete(r.byOwner, owner)
		return
	}
	r.byOwner[owner] = r.memory.Put(r.byOwner[owner], kept.Locks, b)
}

// inherit returns the locks of the previous process.
func (r *lockRecords) inherit() (all []fs.Lock, err error) {
	for _, cell := range r.memory.Inherit(kept.Locks) {
		d := fs.Decoder{B: cell.Bytes()}
		l := fs.Lock{Ino: fs.Ino(d.Uint()), Flock: d.Bool(), Owner: d.Uint(), Again: true, Acknowledges: true}
		r.byOwner[ownerOf(&l)] = cell
		for len(d.B) > 0 {
			l.Type, l.Start, l.End, l.PID = fs.LockType(d.Uint()), d.Int(), d.Int(), d.Uint32()
			all = append(all, l)
		}
		if d.Err != nil {
			return nil, kept.Damaged("a lock")
		}
	}
	return all, nil
}
