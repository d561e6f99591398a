package state

import (
	"strconv"

	"github.com/wakefs/wakefs/fs"
)

// This file keeps the notes of type fs.HandledFolder, by which a part is known to be late. A ring
// of further notes has their paths, and bounds their number.

// handledRing is how many of a trigger's calls are remembered.
const handledRing = 10_000

func (ev *txEvents) handled(w *subscriber, folder string) (h fs.HandledFolder, found bool, err error) {
	found, err = load(ev.v, NoteKey(fs.HandledNote(w.name, folder)), h.Decode)
	return h, found, err
}

// noteHandled records that a trigger's call with the given number has handled a folder. ino is 0 if
// the call was for a marker.
func (ev *txEvents) noteHandled(w *subscriber, folder string, ino fs.Ino, number uint64) error {
	if !ev.revised() {
		return nil
	}

	now, _, err := ev.find(folder)
	if err != nil {
		return err
	}
	h := fs.HandledFolder{Ino: ino, Taken: now == nil, Slot: number % handledRing}

	// No path begins with a digit.
	slot := NoteKey(fs.HandledNote(w.name, strconv.FormatUint(h.Slot, 10)))
	if err := ev.evictHandled(w, slot, h.Slot); err != nil {
		return err
	}
	ev.v.Set(slot, []byte(folder))
	ev.v.Set(NoteKey(fs.HandledNote(w.name, folder)), h.Append(nil))
	return nil
}

// noteMarker records that an invocation is queued, if it is for a marker. In a handled folder, its
// call will see the parts that were late, however long it has to wait for other functions.
func (ev *txEvents) noteMarker(w *subscriber, inv *fs.Invocation) error {
	unit := w.ancestorOf(inv)
	if unit.Reach != fs.ReachUnit || unit.Path == inv.Event.Path || !ev.revised() {
		return nil
	}

	if err := ev.noteDeliveredMarker(w, inv, unit.Path); err != nil {
		return err
	}

	h, found, err := ev.handled(w, unit.Path)
	if !found || err != nil {
		return err
	}
	h.Next = inv.ID
	ev.v.Set(NoteKey(fs.HandledNote(w.name, unit.Path)), h.Append(nil))
	return ev.eachLate(w, unit.Path, ev.dropStray)
}

// evictHandled deletes the note that has a slot, unless its folder has been handled again since.
func (ev *txEvents) evictHandled(w *subscriber, key []byte, slot uint64) error {
	folder, taken, err := ev.v.Get(key)
	if err != nil {
		return storage(err)
	}
	if !taken {
		return nil
	}

	name := string(folder)
	h, found, err := ev.handled(w, name)
	if found && h.Slot == slot {
		ev.v.Delete(NoteKey(fs.HandledNote(w.name, name)))
	}
	return err
}
