package api

import (
	"context"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
)

// dismiss serves "trigger.dismiss".
func (h *fileHandlers) dismiss(ctx context.Context, q admin.FunctionRequest) (none admin.None, err error) {
	if _, err := h.triggers.find(ctx, q.Trigger); err != nil {
		return none, err
	}

	_, err = h.triggers.propose(ctx, &fs.SetTrigger{Name: q.Trigger, Dismiss: true})
	return none, err
}

// dismissFile serves "trigger.dismiss-file". It returns the outcome that the file had.
func (h *fileHandlers) dismissFile(ctx context.Context, q admin.DismissRequest) (admin.Outcome, error) {
	p, err := cleanPath("dismiss", q.Path)
	if err != nil {
		return admin.Outcome{}, err
	}
	f, err := h.findLive(ctx, q.Trigger)
	if err != nil {
		return admin.Outcome{}, err
	}

	first, err := h.outcomeOf(ctx, f, p)
	switch {
	case err != nil:
		return admin.Outcome{}, err
	case (first == nil || first.State == fs.FileWaiting) && h.isFolderForMarker(ctx, &f.trigger, p), h.awaitsOutdatedResult(first, p):
		_, err := h.triggers.propose(ctx, &fs.SetTrigger{Name: q.Trigger, Dismiss: true, File: p})
		return admin.Outcome{Path: p, Folder: true, Function: q.Trigger, State: fs.FileWaiting}, err
	case first == nil:
		return admin.Outcome{}, fs.Errorf("dismiss", fs.KindNotFound, p,
			"%s has no record of a file at this path; see `%s`", q.Trigger, admin.CommandLine("function", "files", q.Trigger))
	case first.State == fs.FileWaiting && first.Stray == nil:
		return admin.Outcome{}, fs.Errorf("dismiss", fs.KindInvalid, p,
			"the file still waits for its call; see `%s`", admin.CommandLine("function", "why", p))
	}

	// A file may have several dead letters, and a rejection behind those.
	for o := first; err == nil && o != nil && isSameAlarm(o, first) && isDismissable(o); {
		if err = h.endAlarm(ctx, o); err != nil || o.Event == nil {
			break
		}
		o, err = h.outcomeOf(ctx, f, p)
	}
	return admin.OutcomeOf(first), err
}

// isFolderForMarker reports whether a path is a folder, and the function needs the folders of its
// markers. Such a folder has no outcome, or that of its marker.
func (h *fileHandlers) isFolderForMarker(ctx context.Context, t *fs.Trigger, p string) bool {
	a, err := h.triggers.files.Resolve(ctx, p, false)
	return err == nil && a.IsDir() && slices.ContainsFunc(t.On, func(on fs.Match) bool { return slices.Contains(on.Needs, ".") })
}

// awaitsOutdatedResult reports whether an outcome, which may be nil, is that of the quiet folder at
// a path, which waits because of a result whose source is gone.
func (h *fileHandlers) awaitsOutdatedResult(o *fs.Outcome, p string) bool {
	if o == nil || o.State != fs.FileWaiting || o.Path != p || o.Event == nil || !o.Event.Event.IsFolderArrival() {
		return false
	}
	why := h.triggers.dispatcher().WaitsOf(o.Event)[0].Reason
	return why.Cause == wait.FailedStage && why.Detail == string(fs.FileSkipped)
}

// isSameAlarm reports whether one command dismisses two outcomes. The versions that were lost at a
// path come first, and leave the present file its own alarm.
func isSameAlarm(a, b *fs.Outcome) bool {
	isLostVersion := func(o *fs.Outcome) bool { return o.Cause == fs.CauseLost && o.Gone }
	return a.Path == b.Path && isLostVersion(a) == isLostVersion(b)
}

func isDismissable(o *fs.Outcome) bool {
	if o.Gone || o.Cause == fs.CauseAbsent {
		return o.State == fs.FileFailed
	}
	return o.State.NeedsPerson() || (o.State == fs.FileWaiting && o.Stray != nil) || o.State == fs.FileUnknown || o.Cause == fs.CauseHalfWritten
}

func (h *fileHandlers) endAlarm(ctx context.Context, o *fs.Outcome) error {
	tx := &fs.Tx{Time: h.triggers.clock()}
	if !o.Gone {
		tx.Pre = []fs.Pre{{Kind: fs.PreVersion, Ino: o.Attr.Ino, Version: o.Attr.Version}}
	}

	tx.Ops = []fs.Op{&fs.SetTrigger{Name: o.Trigger, Dismiss: true, File: o.Path}}
	// The letter of a moved folder has other files too.
	if o.Event != nil && o.Event.Event.Type == fs.EventArrive {
		tx.Ops[0] = &fs.Requeue{IDs: []fs.InvocationID{o.Event.ID}, Drop: true, Skip: fs.SkipByPerson}
	}

	_, err := h.triggers.session.Propose(ctx, tx, fs.Committed)
	if fs.KindOf(err) == fs.KindConflict {
		return fs.Errorf("dismiss", fs.KindConflict, o.Path, "the file has just changed; look at it again")
	}
	return err
}

// outcomeOf returns what a function has made of the file that was sent to a path, or nil.
func (h *fileHandlers) outcomeOf(ctx context.Context, f *live, p string) (found *fs.Outcome, err error) {
	query := meta.FolderQuery{Folder: path.Dir(p), Names: []string{path.Base(p)}, Heads: true}
	var all []fs.Outcome
	err = h.meta.OutcomesIn(ctx, &query, func(o *fs.Outcome) error {
		all = append(all, *o)
		return nil
	})

	if at := slices.IndexFunc(all, func(o fs.Outcome) bool { return o.Trigger == f.trigger.Name }); at >= 0 {
		found = &all[at]
		if f.complete(found) {
			return found, err
		}
	}
	return nil, err
}
