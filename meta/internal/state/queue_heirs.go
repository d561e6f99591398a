package state

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// A renamed function is the same function. This file moves what is stored under its name, and finds
// it for the calls that were recorded under a former one.

// handOver implements fs.DropTrigger.Heir.
func (q *txQueue) handOver(op *fs.DropTrigger) error {
	if op.Heir == "" {
		return nil
	}

	from, err := q.trigger(op.Name)
	if err != nil || from == nil {
		return err
	}
	to, err := q.trigger(op.Heir)
	if err != nil || to == nil || to.Owner.UID != from.Owner.UID {
		return err
	}

	var former fs.FormerVersions
	if _, err := load(q.v, NoteKey(fs.FormerNote(to.Name)), former.Decode); err != nil {
		return err
	}
	if len(from.On) == 0 && slices.Contains(former, fs.FormerVersion{Trigger: from.Name, Version: from.Version, Now: to.Version}) {
		from.On = to.On // it had these, until the rename took them away
	}

	if err := q.handOverLedger(from, to); err != nil || !q.revised() {
		return err
	}
	if err := q.handOverNotes(from.Name, to.Name); err != nil {
		return err
	}
	return q.handOverDates(from.Name, to, former)
}

// handOverNotes copies the notes about units and closed folders, except where the heir has its own.
func (q *txQueue) handOverNotes(from, to string) error {
	prefixes := func(name string) []string {
		return []string{fs.StrayNote(name, ""), fs.HandledNote(name, ""), marksOf(name)}
	}

	for i, prefix := range prefixes(from) {
		var keys, values [][]byte
		err := scanNotes(q.v, prefix, func(k, v []byte) {
			keys = append(keys, NoteKey(prefixes(to)[i]+string(k[1+len(prefix):])))
			values = append(values, bytes.Clone(v))
		})
		if err != nil {
			return err
		}

		for j, key := range keys {
			taken, err := exists(q.v, key)
			if err != nil {
				return err
			}
			if !taken {
				q.v.Set(key, values[j])
			}
		}
	}
	return nil
}

// handOverDates gives the heir's copies of versions the records of the originals.
func (q *txQueue) handOverDates(from string, to *fs.Trigger, former fs.FormerVersions) error {
	for _, f := range former {
		var was, copied fs.TriggerVersion
		key := keyVersion(nil, tagVersion, to.Name, f.Now)
		hasCopy, err := load(q.v, key, copied.Decode)
		if err != nil {
			return err
		}
		found, err := load(q.v, keyVersion(nil, tagVersion, from, f.Version), was.Decode)
		if err != nil {
			return err
		}
		if f.Trigger != from || !found || !hasCopy {
			continue
		}

		was.Version, was.Size = copied.Version, copied.Size
		if f.Now == to.Version {
			was.Deployed, was.Since, was.Revoked = copied.Deployed, min(was.Since, copied.Since), false
		}
		q.v.Set(key, was.Append(nil))
	}
	return nil
}

// renameCause keeps an event that its own function has caused recognizable under a new name.
func (q *txQueue) renameCause(inv *fs.Invocation, to string) {
	chain := inv.Event.Chain
	if len(chain) == 0 {
		return
	}

	last := &chain[len(chain)-1]
	cut := strings.LastIndexByte(*last, '/') + 1 // see fs.MaxChain
	if (*last)[cut:] == inv.Trigger && q.revised() {
		*last = (*last)[:cut] + to
	}
}

// Callers knows the former names of all functions.
type Callers struct {
	now map[caller]caller
}

type caller struct{ trigger, version string }

// ReadCallers reads them. A version that its former name has again is that function's.
func ReadCallers(r kv.Reader) (Callers, error) {
	notes, err := NotesWithPrefix(r, fs.FormerNote(""))
	if err != nil {
		return Callers{}, err
	}

	c := Callers{make(map[caller]caller)}
	for _, name := range slices.Sorted(maps.Keys(notes)) {
		var list fs.FormerVersions
		if err := parse(NoteKey(name), notes[name], list.Decode); err != nil {
			return Callers{}, err
		}

		for _, f := range list {
			isBack, err := exists(r, keyVersion(nil, tagVersion, f.Trigger, f.Version))
			if err != nil {
				return Callers{}, err
			}
			if !isBack {
				c.now[caller{f.Trigger, f.Version}] = caller{strings.TrimPrefix(name, fs.FormerNote("")), f.Now}
			}
		}
	}
	return c, nil
}

// Of returns the present name of a call's function, and the present ID of its version.
func (c Callers) Of(trigger, version string) (string, string) {
	if now, renamed := c.now[caller{trigger, version}]; renamed {
		return now.trigger, now.version
	}
	return trigger, version
}

// callerOf returns the present name of the function that has made a record, or "".
func (t *txn) callerOf(h *Hold) (string, error) {
	if h.Trigger == "" {
		return "", nil
	}
	if kept, err := exists(t.v, keyVersion(nil, tagVersion, h.Trigger, h.Version)); kept || err != nil {
		return h.Trigger, err
	}

	callers, err := ReadCallers(t.v)
	if now, _ := callers.Of(h.Trigger, h.Version); now != h.Trigger && t.revised() {
		return now, nil
	}
	return h.Trigger, err
}
