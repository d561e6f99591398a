package dispatch

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/admit"
)

// The dead letter of a file's content is superseded once the function has succeeded with a later
// content of that path, as when an upload broke off and was repeated. A retry would only handle
// that again. The same holds for a file that has succeeded under a new name. If the function
// consumes its files, the metadata replaces the letter by that of a lost version (fs.StageLost).

// letterIndex finds dead letters by path and by inode. It may list some that have been retried or
// dropped. The zero value is empty.
type letterIndex struct {
	reading sync.Mutex // held while earlier letters are read; before mu
	mu      sync.Mutex // leaf
	// byTrigger has an entry once the trigger's earlier dead letters are being read.
	byTrigger map[string]map[string][]fs.InvocationID
	// readFor has the latest pass for which the trigger's letters were read, or 0.
	readFor map[string]uint64
	// known has the letters of each trigger since they were last read, of any kind.
	known map[string]map[fs.InvocationID]bool
}

func isAboutContent(inv *fs.Invocation) bool {
	return inv.Event.Type&(fs.EventArrive|fs.EventClose) != 0
}

// open reports whether the trigger's letters must be read: the trigger or the pass is new to the
// index. pass may be 0.
func (x *letterIndex) open(trigger string, pass uint64) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if last, isRead := x.readFor[trigger]; isRead && pass <= last {
		return false
	}

	if x.byTrigger == nil {
		x.byTrigger, x.readFor = make(map[string]map[string][]fs.InvocationID), make(map[string]uint64)
		x.known = make(map[string]map[fs.InvocationID]bool)
	}
	if x.byTrigger[trigger] == nil {
		x.byTrigger[trigger] = make(map[string][]fs.InvocationID)
	}
	x.readFor[trigger], x.known[trigger] = max(pass, x.readFor[trigger]), make(map[fs.InvocationID]bool)
	return true
}

// readAgain makes the next open of a trigger return true.
func (x *letterIndex) readAgain(trigger string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.readFor, trigger)
}

// lacksLetters reports whether a trigger has more dead letters than the index knows of.
func (x *letterIndex) lacksLetters(t *fs.Trigger) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return t.Stats.Dead > uint64(len(x.known[t.Name]))
}

func (x *letterIndex) add(dead []fs.Invocation) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for i := range dead {
		inv := &dead[i]
		byPath := x.byTrigger[inv.Trigger]
		if byPath == nil {
			continue
		}

		x.known[inv.Trigger][inv.ID] = true
		for _, key := range keysOf(inv) {
			if !slices.Contains(byPath[key], inv.ID) {
				byPath[key] = append(byPath[key], inv.ID)
			}
		}
	}
}

// keysOf returns the path of an invocation about a content, and a key for its inode that is no
// path.
func keysOf(inv *fs.Invocation) []string {
	if !isAboutContent(inv) || inv.Lost() { // nothing supersedes a lost version
		return nil
	}
	return []string{inv.Event.Path, strconv.FormatUint(uint64(inv.Event.Ino), 10)}
}

// take removes and returns the entries for the path and the inode of done that are no later than
// it.
func (x *letterIndex) take(done *fs.Invocation) (earlier []fs.InvocationID) {
	x.mu.Lock()
	defer x.mu.Unlock()

	byPath := x.byTrigger[done.Trigger]
	if len(byPath) == 0 {
		return nil
	}
	for _, key := range keysOf(done) {
		var later []fs.InvocationID
		for _, id := range byPath[key] {
			if id > done.ID {
				later = append(later, id)
			} else if !slices.Contains(earlier, id) {
				earlier = append(earlier, id)
			}
		}

		delete(byPath, key)
		if later != nil {
			byPath[key] = later
		}
	}
	return earlier
}

// at returns the entries for the path of an invocation.
func (x *letterIndex) at(inv *fs.Invocation) []fs.InvocationID {
	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.Clone(x.byTrigger[inv.Trigger][inv.Event.Path])
}

// forget removes some entries, of paths that have others.
func (x *letterIndex) forget(letters []fs.Invocation) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, inv := range letters {
		byPath := x.byTrigger[inv.Trigger]
		delete(x.known[inv.Trigger], inv.ID)
		for _, key := range keysOf(&inv) {
			byPath[key] = slices.DeleteFunc(byPath[key], func(id fs.InvocationID) bool { return id == inv.ID })
		}
	}
}

// indexLetters reads the dead letters that a trigger had before this leader. It reads them again
// for each pass, so that the index does not count letters that have ended.
func (d *Dispatcher) indexLetters(ctx context.Context, trigger string, pass uint64) {
	d.letters.reading.Lock()
	defer d.letters.reading.Unlock()

	if !d.letters.open(trigger, pass) {
		return
	}
	for after := fs.InvocationID(0); ; {
		page, err := d.o.Meta.DeadLetters(ctx, trigger, after, registry.DropAtOnce)
		if err != nil {
			d.letters.readAgain(trigger)
		}
		if err != nil || len(page) == 0 {
			return
		}
		d.letters.add(page)
		after = page[len(page)-1].ID
	}
}

// indexLateLetters reads the dead letters again if one is missing from the index. The former
// leader's node can replay the Tx that makes a letter at any time. After an error, a file may get a
// second letter.
func (d *Dispatcher) indexLateLetters(ctx context.Context, trigger string, pass uint64) {
	d.indexLetters(ctx, trigger, pass)

	list, err := d.o.Meta.Triggers(ctx)
	i := slices.IndexFunc(list, func(t fs.Trigger) bool { return t.Name == trigger })
	if err == nil && i >= 0 && d.letters.lacksLetters(&list[i]) {
		d.letters.readAgain(trigger)
		d.indexLetters(ctx, trigger, pass)
	}
}

// repeatedLetters returns the dead letters that those of a call replace. The event of a pass brings
// nothing new, so a file has one letter, however many passes it fails. So has a file that keeps
// growing. stage is that of the new letters.
func (d *Dispatcher) repeatedLetters(ctx context.Context, call []fs.Invocation, t *fs.Trigger, stage fs.Stage) (letters []fs.Invocation) {
	for i := range call {
		e := &call[i].Event
		if e.Pass == 0 && stage != fs.StageOverlap {
			continue
		}

		d.indexLateLetters(ctx, t.Name, e.Pass)
		for _, id := range d.letters.at(&call[i]) {
			old, err := d.o.Meta.Invocation(ctx, id)
			isSame := old.Trigger == t.Name && old.Event.Type == e.Type && old.Event.Ino == e.Ino
			isReplaced := e.Pass != 0 || old.Stage() == fs.StageOverlap
			if err == nil && old.Dead && isSame && isReplaced && id != call[i].ID && !admit.WasInterrupted(&old) {
				letters = append(letters, old)
			}
		}
	}
	return letters
}

// dropSuperseded drops the dead letters that a call supersedes. how completes "invocation N" in the
// log. After an error they merely stay, and so do those of interrupted steps.
func (d *Dispatcher) dropSuperseded(ctx context.Context, call []fs.Invocation, t *fs.Trigger, how string) {
	d.indexLetters(ctx, t.Name, 0)
	for i := range call {
		for _, id := range d.letters.take(&call[i]) {
			old, err := d.o.Meta.Invocation(ctx, id)
			// Its review has retried it, as the file was completed.
			justRetried := id < call[i].ID && old.Stage() == fs.StageHeld
			isOver := (old.Dead || justRetried) && !admit.WasInterrupted(&old)
			switch {
			case err != nil || !isOver:
			case old.Event.Path != call[i].Event.Path && d.isStillAtItsPath(ctx, &old): // another hard link
				d.letters.add([]fs.Invocation{old})
			case d.requeue(ctx, dropOfLetter(&old)) == nil:
				d.recordDropped(&old, t, fmt.Sprintf("invocation %d %s", call[i].ID, how))
			}
		}
	}
}

// dropOfLetter returns the operation that drops a dead letter whose file has changed or gone.
func dropOfLetter(letter *fs.Invocation) *fs.Requeue {
	return &fs.Requeue{IDs: []fs.InvocationID{letter.ID}, Drop: true, Overtaken: true}
}

// isStillAtItsPath reports whether the file of a letter has, or may have, the letter's path.
func (d *Dispatcher) isStillAtItsPath(ctx context.Context, letter *fs.Invocation) bool {
	v := admit.Verdict{Inv: letter, Ready: true}
	return v.Look(ctx, d.o.Meta, fs.Cred{}) != nil || v.File.Ino == letter.Event.Ino
}
