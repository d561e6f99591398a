package session

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/kept"
)

// lockRecords mirrors heldLocks in kept memory, with one record for each owner and file. An owner
// that has lost its locks has an empty one, and a record of the loss; see kept/FORMAT.md.
// heldLocks.mu guards it. Changes of a nil lockRecords do nothing.
type lockRecords struct {
	memory  *kept.Memory
	byOwner map[fs.Lock]*kept.Cell
	losses  map[fs.Lock]*kept.Cell
	scratch []byte
}

// loss is a lost holding, with its process.
type loss struct {
	holding
	process uint32
}

func ownerOf(l *fs.Lock) fs.Lock { return fs.Lock{Ino: l.Ino, Flock: l.Flock, Owner: l.Owner} }

func appendOwner(b []byte, owner fs.Lock) []byte {
	b = fs.AppendUint(b, owner.Ino)
	b = fs.AppendBool(b, owner.Flock)
	return fs.AppendUint(b, owner.Owner)
}

func decodeOwner(d *fs.Decoder) fs.Lock {
	return fs.Lock{Ino: fs.Ino(d.Uint()), Flock: d.Bool(), Owner: d.Uint()}
}

// save records those of all locks that belong to an owner.
func (r *lockRecords) save(owner fs.Lock, all []fs.Lock) {
	if r == nil {
		return
	}
	b := appendOwner(r.scratch[:0], owner)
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
	if len(b) == empty && r.losses[owner] == nil {
		r.memory.Free(r.byOwner[owner])
		delete(r.byOwner, owner)
		return
	}
	r.byOwner[owner] = r.memory.Put(r.byOwner[owner], kept.Locks, b)
}

// saveLoss replaces an owner's locks with their loss.
func (r *lockRecords) saveLoss(l loss) {
	if r == nil {
		return
	}
	b := appendOwner(nil, l.owner)
	b = fs.AppendUint(b, l.process)
	b = fs.AppendBool(b, l.writes)
	r.losses[l.owner] = r.memory.Put(r.losses[l.owner], kept.LostLocks, b)
	r.save(l.owner, nil)
}

// endLoss removes the record of an owner's loss. The owner may have some of all locks by now.
func (r *lockRecords) endLoss(owner fs.Lock, all []fs.Lock) {
	if r == nil {
		return
	}
	r.memory.Free(r.losses[owner])
	delete(r.losses, owner)
	r.save(owner, all)
}

// inherit returns the locks of the previous process.
func (r *lockRecords) inherit() (all []fs.Lock, err error) {
	for _, cell := range r.memory.Inherit(kept.Locks) {
		d := fs.Decoder{B: cell.Bytes()}
		l := decodeOwner(&d)
		r.byOwner[l] = cell
		l.Again = true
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

// inheritLosses returns the losses of the previous process. all is the result of inherit.
func (r *lockRecords) inheritLosses(all []fs.Lock) (losses []loss, err error) {
	for _, cell := range r.memory.Inherit(kept.LostLocks) {
		d := fs.Decoder{B: cell.Bytes()}
		owner := decodeOwner(&d)
		process := d.Uint32()
		writes := d.Bool()
		if d.Err != nil {
			return nil, kept.Damaged("a lost lock")
		}
		hasLocks := slices.ContainsFunc(all, func(l fs.Lock) bool { return sameOwner(&l, &owner) })
		if hasLocks || r.byOwner[owner] == nil {
			r.memory.Free(cell)
			continue
		}
		r.losses[owner] = cell
		losses = append(losses, loss{holding{owner: owner, writes: writes, lost: true}, process})
	}
	return losses, nil
}
