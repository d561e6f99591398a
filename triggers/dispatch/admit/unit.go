package admit

import (
	"context"
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/run/gate"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
)

// This file judges the rest of a unit: the mates of a file, or the files of a quiet folder. A
// change to one of them has queued a later arrival of the same path (meta/internal/state/unit.go).

// maxNotes bounds the lines about one unit in the log of its call.
const maxNotes = 5

// contents sums up the files that were seen in a unit's folders.
type contents struct {
	newest     string // the file that has changed last, other than temporary ones; "" if there is none
	newestTime int64
}

// judgeUnit applies the rules about the parts of a unit.
func (j *Judge) judgeUnit(ctx context.Context, t *fs.Trigger, spec *script.Spec, v *Verdict) error {
	// This look is cheap, and spares a unit with many parts the next one each time that it is woken.
	err := j.judgeStages(ctx, v, 0)
	var seen contents
	if err == nil && v.Action == RunEvent {
		if seen, err = j.judgeParts(ctx, t, spec, v); v.Action != RunEvent {
			return err
		}
	}
	if err != nil {
		return err
	}

	// Only now: by the time that a part is whole, the arrivals that it causes are queued.
	later, err := j.Arrivals.Later(ctx, j.Meta, v.Inv)
	if err == nil && later != 0 {
		v.DropFor(later)
	}
	if err == nil && v.Action == RunEvent {
		err = j.judgeStages(ctx, v, 0)
	}
	switch {
	case err != nil || v.Action != RunEvent || !v.Inv.Event.IsFolderArrival():
		return err
	case seen.newest == "":
		v.set(DropEvent, "the folder has no file")
		return nil
	}
	return j.judgeRepetition(ctx, t, spec, v, seen.newest)
}

// judgeParts looks at the parts with the rights and the confinement of a call.
func (j *Judge) judgeParts(ctx context.Context, t *fs.Trigger, spec *script.Spec, v *Verdict) (seen contents, err error) {
	h := host.New(ctx, j.Meta, j.Stripes, j.Clock, t, nil, 0)
	defer func() { _ = h.View().Close(ctx) }() // it has no changes
	h.Confine(spec)

	scratch, done := ViewAs(ctx, j.Meta, t.Owner)
	defer done()

	e := &v.Inv.Event
	parts := spec.NeedsOf(e.Path)
	directive, flag := "//wake:needs", "--needs"
	if e.IsFolderArrival() {
		parts = []string{e.Path}
		directive, flag = "//wake:on", "--match"
	}
	if spec.FromCommand {
		directive = flag
	}
	excluded := func(p string) bool { return e.IsFolderArrival() && spec.FolderOf(p) == "" }

	mates := gate.Mates{
		View: gate.View{Speculation: h.View(), Outside: j.Meta}, Resolve: h.Resolve, Scratch: scratch, Own: v.File.Ino,
		Tolerates: func(a *fs.Attr, o *gate.Obstacle) bool { return excluded(o.Path) || h.Tolerates(a, o) },
		Saw: func(p string, f *gate.File) {
			if why := f.Unfinished(); why != "" && f.Ino != v.File.Ino && len(v.Notes) < maxNotes {
				v.Notes = append(v.Notes, fmt.Sprintf("%q is unfinished: %s", p, why))
			}
			if f.Unfinished() != "" && f.Ino != v.File.Ino && !excluded(p) && !script.IsTemporary(p) {
				v.HalfWritten = true
			}
			isNewer := e.IsFolderArrival() && (seen.newest == "" || f.Ctime > seen.newestTime)
			if isNewer && !excluded(p) && !script.IsTemporary(p) {
				seen = contents{p, f.Ctime}
			}
		},
	}
	for _, p := range parts {
		obstacle, err := mates.Check(ctx, p)
		if slices.Contains([]fs.Kind{fs.KindAccess, fs.KindLoop, fs.KindNameTooLong}, fs.KindOf(err)) {
			v.set(FailEvent, fmt.Sprintf("cannot look for %q, which %s names: %v", p, directive, err))
			return seen, nil
		}
		if err != nil {
			return seen, err
		}
		if obstacle != nil {
			v.await(obstacle)
			break
		}
	}

	v.dependOn(h.Tx().Pre)
	return seen, nil
}

// judgeRepetition applies the rules for a folder whose path a call has handled before. If that call
// has taken the folder away, a new one may hold just a late part, and its result would replace that
// of the whole delivery. Only a person can tell, unless a rule has the folder's very name.
func (j *Judge) judgeRepetition(ctx context.Context, t *fs.Trigger, spec *script.Spec, v *Verdict, newest string) error {
	note, err := j.Meta.Note(ctx, fs.HandledNote(t.Name, v.Inv.Event.Path))
	if err != nil || note == nil {
		return err
	}

	var before fs.HandledFolder
	d := fs.Decoder{B: note}
	before.Decode(&d)

	isAnother := before.Ino != v.File.Ino
	switch {
	case d.Err != nil:
		return d.Err
	case isAnother && spec.NamesFolder(v.Inv.Event.Path):
	case before.Taken && isAnother && !v.Inv.HasFailed():
		v.refuse(fs.StageFailed, "the function has moved or removed an earlier folder of this name, so this one may be "+
			"only a late part of it; add the earlier files if so, and then retry. If each delivery has this name, "+
			"put it into the rule in place of the wildcard")
	case !isAnother:
		v.Notes = append(v.Notes, fmt.Sprintf("%q was handled before, and runs again; its newest file is %q", v.Inv.Event.Path, newest))
	}
	return nil
}
