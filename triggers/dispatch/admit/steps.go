package admit

import (
	"context"
	"fmt"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/run/gate"
	"github.com/wakefs/wakefs/triggers/script"
)

// No step commits over an input that somebody else has changed since the first. The steps so far
// have committed a part of the work, and a position that may not fit the new content. Only a person
// can judge those, so the event becomes a dead letter, also if the new content has its own event.

// WasInterrupted reports whether an invocation is such a letter, or its retry.
func WasInterrupted(inv *fs.Invocation) bool {
	return inv.Event.Step > 0 && inv.Stage() == fs.StageInterrupted
}

// judgeStep applies the rules for a step after the first.
func (j *Judge) judgeStep(ctx context.Context, t *fs.Trigger, spec *script.Spec, v *Verdict) error {
	e := &v.Inv.Event
	isRetried := WasInterrupted(v.Inv) && v.Inv.Retried()
	isPostponed := spec.Batch > 0 && !e.IsFolderArrival()

	// A version without batches may have interrupted the event, and then handled a newer file.
	if isPostponed && !isRetried {
		return j.judgePostponed(ctx, t, v)
	}
	// The file is the function's own, and its other calls may change it.
	if gate.SelfCaused(v.Inv) && !e.IsFolderArrival() {
		return j.judgeObstacle(ctx, v)
	}

	if e.Input.Ino != 0 || isRetried {
		now := Verdict{Inv: v.Inv, Ready: true}
		if err := now.Look(ctx, j.Meta, t.Owner); err != nil {
			return err
		}
		v.File, v.Reads = now.File, now.Reads
	}

	switch {
	case isPostponed && v.File.Gone():
		return j.judgePostponed(ctx, t, v)
	case isRetried && v.File.Gone():
		v.set(DropEvent, "the file is gone")
		return nil
	case isRetried:
		v.Action = RestartEvent
		return nil
	}

	change, err := j.changeOfInput(ctx, t, spec, v)
	if err != nil {
		return err
	}
	if change == "" {
		return j.judgeObstacle(ctx, v)
	}

	v.refuse(fs.StageInterrupted, fmt.Sprintf("%s after step %d, so no further step has run. "+
		"Check what the steps have left, such as their position. "+
		"Then drop this event, or retry it to begin again unless the new content is done", change, e.Step))
	return nil
}

// judgePostponed applies the rules for an event that a batch has postponed. The function has kept
// what it needs, so the event runs whatever has become of its file. But the function must learn of
// a deletion at the event's path, which the metadata records.
func (j *Judge) judgePostponed(ctx context.Context, t *fs.Trigger, v *Verdict) error {
	stored, err := j.Meta.Invocation(ctx, v.Inv.ID)
	if registry.IgnoreGone(err) != nil {
		return err
	}

	// Programs such as tar, and mv from another disk, overwrite a file by deleting it first.
	if stored.Deleted {
		now := Verdict{Inv: v.Inv, Ready: true}
		if err := now.Look(ctx, j.Meta, t.Owner); err != nil {
			return err
		}
		v.deleted = now.File.Gone()
	}
	return j.judgeObstacle(ctx, v)
}

// changeOfInput says what has happened to the file or unit of a step, or returns "".
func (j *Judge) changeOfInput(ctx context.Context, t *fs.Trigger, spec *script.Spec, v *Verdict) (string, error) {
	e := &v.Inv.Event
	switch {
	case e.IsFolderArrival(): // the commit looks at the note again
		note, err := j.Meta.Note(ctx, fs.StepsNote(t.Name, e.Path))
		if string(note) != fs.StepsDisturbed {
			return "", err
		}
		return "a file of the folder has arrived or gone", nil
	case e.Input.Ino == 0: // a step has taken it away, so another of that name is a new delivery
		return "", nil
	case v.File.Gone():
		return "the file was moved or removed", nil
	case v.File.Ino != e.Input.Ino || v.File.DataVersion > e.Input.Version:
		return "the file was written again", nil
	case len(spec.Needs) > 0 && IsUnderReady(spec, e):
		return j.changeOfMates(ctx, t, spec, v)
	}
	return "", nil
}

// changeOfMates is changeOfInput for a file's mates. The commit depends on them as they are now.
func (j *Judge) changeOfMates(ctx context.Context, t *fs.Trigger, spec *script.Spec, v *Verdict) (string, error) {
	mates := Verdict{Inv: v.Inv, File: v.File}
	if _, err := j.judgeParts(ctx, t, spec, &mates); err != nil {
		return "", err
	}
	v.dependOn(mates.Reads)

	id, err := j.Arrivals.Later(ctx, j.Meta, v.Inv)
	if err != nil || id == 0 {
		return "", err
	}
	later, err := j.Meta.Invocation(ctx, id)
	if err != nil || later.Event.Pass != 0 {
		return "", registry.IgnoreGone(err)
	}
	return "one of its mates has arrived again", nil
}
