package undo

import (
	"cmp"
	"math"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Version is one state of a file's content and attributes.
type Version struct {
	Path    string // where it can be read: the file itself, or a path in the past
	Current bool
	Attr    fs.Attr
	Origin  fs.Origin // empty if a program made it
	Inputs  []Input   // what the call read, while its undo record lasts
	End     *End      // nil unless an undo record has ended it
}

// Input is a file that a call read.
type Input struct {
	Path    string
	Changed bool // its content has changed since
}

// End describes the Tx that ended a version.
type End struct {
	Time       int64 // ns
	Removed    bool  // and not overwritten
	Undo       bool
	UID        uint32
	Trigger    string
	Invocation fs.InvocationID
}

// sighting is an inode that shows a file just before the Tx until.
type sighting struct {
	ino   fs.Ino
	until fs.TxNum
}

// identity is the same for the sightings of one version.
type identity struct {
	ino    fs.Ino
	edited fs.TxNum
}

// Versions returns up to limit versions of the files that have or had a path, newest first. The
// newest file's versions include those under its former names, and those of the files that it has
// replaced there. KindIsDir for a directory.
func Versions(r kv.Reader, path string, limit int) (list []Version, err error) {
	seen, err := sightings(r, path, limit)
	if err != nil {
		return nil, err
	}
	known := map[identity]bool{}
	for _, s := range seen {
		p, err := state.GetProvenance(r, s.ino)
		if fs.KindOf(err) == fs.KindNotFound { // it was purged
			continue
		} else if err != nil {
			return nil, err
		}
		id := identity{p.Ino, p.Edited}
		if known[id] {
			continue
		}
		known[id] = true
		v, err := describe(r, s, &p, path)
		if err != nil {
			return nil, err
		}
		list = append(list, v)
		if len(list) == limit {
			break
		}
	}
	return list, nil
}

// sightings returns the inodes that show a path now, in undo records and snapshots, newest first.
func sightings(r kv.Reader, path string, limit int) (list []sighting, err error) {
	now, err := state.Resolve(r, path)
	if unlessMissing(err) != nil {
		return nil, err
	}
	exists := err == nil
	if exists && now.IsDir() {
		return nil, fs.Errorf("log", fs.KindIsDir, path, "only files have versions; name one of its files")
	}
	records := 4 * limit // undos and hard links show a version several times
	kept, err := state.KeptAt(r, path, records)
	if err != nil {
		return nil, err
	}
	if exists {
		list = append(list, sighting{now.Ino, math.MaxUint64})
		elsewhere, err := state.KeptOf(r, now.Ino, records)
		if err != nil {
			return nil, err
		}
		kept = append(kept, elsewhere...)
	}
	for _, k := range kept {
		list = append(list, sighting{k.Ino, k.Record})
	}
	snapshots, err := state.Snapshots(r)
	if err != nil {
		return nil, err
	}
	for i := range snapshots {
		s := &snapshots[i]
		if a, err := state.ResolveFrom(r, s.Root, path); unlessMissing(err) != nil {
			return nil, err
		} else if err == nil && !a.IsDir() {
			list = append(list, sighting{a.Ino, s.Num})
		} else if exists { // it may have had another name
			list = append(list, sighting{s.Root - fs.RootIno + now.Ino, s.Num})
		}
	}
	if len(list) == 0 {
		return nil, nil
	}

	newestFirst := func(a, b sighting) int { return cmp.Compare(b.until, a.until) }
	replaced, err := replacedBy(r, slices.MinFunc(list, newestFirst).ino, snapshots, limit-1)
	list = append(list, replaced...)
	slices.SortStableFunc(list, newestFirst)
	return list, err
}

// replacedBy returns sightings of up to limit files that a file has replaced in turn.
func replacedBy(r kv.Reader, ino fs.Ino, snapshots []state.Hold, limit int) (list []sighting, err error) {
	for len(list) < 4*limit { // as in sightings
		earlier, err := state.Predecessor(r, ino)
		if err != nil || earlier == 0 {
			return list, unlessMissing(err)
		}
		found, err := sightingsOf(r, earlier, snapshots, 4*limit)
		if err != nil || len(found) == 0 {
			return list, err
		}
		list = append(list, found...)
		ino = found[0].ino
	}
	return list, nil
}

// sightingsOf returns those of a file in undo records or, if there are none, in snapshots.
func sightingsOf(r kv.Reader, ino fs.Ino, snapshots []state.Hold, limit int) (list []sighting, err error) {
	kept, err := state.KeptOf(r, ino, limit)
	for _, k := range kept {
		list = append(list, sighting{k.Ino, k.Record})
	}
	if err != nil || len(list) > 0 {
		return list, err
	}

	for i := range snapshots {
		a, err := state.GetAttr(r, snapshots[i].Root-fs.RootIno+ino)
		if unlessMissing(err) != nil {
			return nil, err
		}
		if err == nil && a.Nlink > 0 {
			list = append(list, sighting{a.Ino, snapshots[i].Num})
		}
	}
	return list, nil
}

func describe(r kv.Reader, s sighting, p *state.Provenance, path string) (v Version, err error) {
	v = Version{Path: path, Current: !s.ino.IsPast(), Origin: p.Origin}
	if v.Attr, err = state.GetAttr(r, s.ino); err != nil {
		return v, err
	}
	if v.Inputs, err = inputsOf(r, p.Origin.Invocation); err != nil || v.Current {
		return v, err
	}
	if v.Path, err = keptPath(r, s.ino); err != nil {
		return v, err
	}
	h, err := state.GetHold(r, s.until)
	if err != nil || h.IsSnapshot() {
		return v, err
	}
	v.End = &End{Time: h.Time, UID: h.UID, Trigger: h.Trigger, Undo: h.Undoes != 0}
	if len(h.Calls) > 0 {
		v.End.Invocation = h.Calls[0].ID
	}
	v.End.Removed = slices.ContainsFunc(changesOf(&h, nil), func(c Change) bool { return c.Path == path && c.Kind == Removed })
	return v, nil
}

// inputsOf returns the regular files that a call read but did not change, if they still exist.
func inputsOf(r kv.Reader, id fs.InvocationID) (list []Input, err error) {
	h, err := state.RecordOfCall(r, id)
	if err != nil {
		return nil, unlessMissing(err)
	}
	for _, in := range h.Inputs {
		if slices.ContainsFunc(h.Files, func(f state.File) bool { return f.Ino == in.Ino }) {
			continue
		}
		a, err := state.GetAttr(r, in.Ino)
		if err == nil && a.IsRegular() {
			var path string
			if path, err = state.Path(r, in.Ino); err == nil {
				list = append(list, Input{path, a.DataVersion != in.DataVersion})
			}
		}
		if unlessMissing(err) != nil {
			return nil, err
		}
	}
	return list, nil
}
