package api

import (
	"context"
	"encoding/json"
	"io"
	"path"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch"
	"github.com/wakefs/wakefs/triggers/dispatch/passes"
)

// fileHandlers say what has become of files. They run on the leader.
type fileHandlers struct {
	meta     *meta.Node
	triggers *triggerHandlers
	queueing chan struct{} // holds a token during a run by states; capacity 1
}

// maxListedError bounds the error of a file in a list, in bytes. `function dead` has all of it.
const maxListedError = 1 << 10

// live describes what a function has under way that the metadata does not show for each file.
type live struct {
	trigger fs.Trigger
	isAhead func(*passes.Entry) bool
	now     int64
}

// liveOf must be called before the files are read. A file that a pass reaches in between then
// counts as waiting, and never as missing.
func (h *fileHandlers) liveOf(ctx context.Context, t *fs.Trigger) (*live, error) {
	isAhead, err := h.triggers.dispatcher().AheadOfPasses(ctx, t)
	return &live{*t, isAhead, h.triggers.clock()}, err
}

// complete counts a file as waiting if a pass has yet to reach it, or if its head may be on its
// way. It reports whether the file still has a state.
func (l *live) complete(o *fs.Outcome) bool {
	getsNoEvent := o.Gone || o.Cause == fs.CauseHidden || (o.State == fs.FileWaiting && o.Cause != fs.CauseSchedule)
	isStray := o.Stray != nil && o.Outside

	switch {
	case !getsNoEvent && l.isAhead(&passes.Entry{Path: o.Path, Attr: &o.Attr}):
		*o = fs.Outcome{Trigger: o.Trigger, Path: o.Path, Attr: o.Attr, State: fs.FileWaiting, Cause: fs.CausePass, IsHead: o.IsHead}
	case !isStray || o.Stray.Dismissed:
	case !concerns(&l.trigger, o.Stray) || (o.Stray.Cause == fs.StrayTemporary && isYoung(o.Stray, l.now)):
		o.State = ""
	case isYoung(o.Stray, l.now):
		o.State = fs.FileWaiting
	}
	return o.State != ""
}

func describeOutcome(from *fs.Outcome, underway map[fs.InvocationID]dispatch.Underway) admin.Outcome {
	o := admin.OutcomeOf(from)
	_, isUnderway := underway[o.Invocation]
	o.Running = isUnderway && o.State == fs.FileWaiting
	if len(o.Error) > maxListedError {
		o.Error = strings.ToValidUTF8(o.Error[:maxListedError], "") + " …"
	}
	return o
}

// findLive returns the function or the named watch whose files are asked for.
func (h *fileHandlers) findLive(ctx context.Context, name string) (*live, error) {
	t, err := h.triggers.findSaved(ctx, name)
	if fs.KindOf(err) == fs.KindNotFound && registry.IsWatch(name) {
		t, err = h.findWatch(ctx, name)
	}
	if err != nil {
		return nil, err
	}
	if t.Version == "" {
		return nil, errNeverLive("files", t.Name)
	}
	return h.liveOf(ctx, &t)
}

func (h *fileHandlers) findWatch(ctx context.Context, trigger string) (fs.Trigger, error) {
	list, err := registry.Present(ctx, h.triggers.session, h.triggers.accounts)
	if err != nil {
		return fs.Trigger{}, err
	}

	for i := range list {
		if _, isNamed := registry.NamedWatch(&list[i]); isNamed && list[i].Name == trigger {
			return list[i], nil
		}
	}
	return fs.Trigger{}, fs.Errorf("files", fs.KindNotFound, trigger, "there is no such watch; see `wakefs watch list`")
}

// The sizes of a report: the files that it lists, and those that it counts.
const (
	listedAtOnce  = 256
	countedAtOnce = 64 << 10
)

// list serves "trigger.files".
func (h *fileHandlers) list(ctx context.Context, req []byte, w io.Writer) error {
	var q admin.FilesRequest
	if err := json.Unmarshal(req, &q); err != nil {
		return fs.E("call", fs.KindInvalid, "", err)
	}
	f, err := h.findLive(ctx, q.Trigger)
	if err != nil {
		return err
	}

	r := admin.FilesReport{Counts: make(map[fs.FileState]uint64)}
	if r.RejectedInARow, err = h.triggers.rejectedInARow(&f.trigger); err != nil {
		return err
	}

	underway := h.triggers.dispatcher().Underway()
	ownFiles := path.Join("/state", q.Trigger) + "/"
	seen := 0
	err = h.meta.OutcomesOf(ctx, q.Trigger, func(o *fs.Outcome) error {
		hasWokenItself := o.State == fs.FileDone && strings.HasPrefix(o.Path, ownFiles)
		if !f.complete(o) || (hasWokenItself && o.State == fs.FileDone) {
			return nil
		}

		seen++
		r.Counts[o.State]++
		if o.Cause == fs.CauseHidden {
			r.Hidden++
		}
		if o.State == fs.FileUnknown && o.Outside {
			r.UnknownOutside++
		}
		if q.All || o.State.NeedsPerson() || o.Cause == fs.CauseHalfWritten {
			r.Files = append(r.Files, describeOutcome(o, underway))
		}
		if len(r.Files) < listedAtOnce && seen%countedAtOnce != 0 {
			return nil
		}

		err := writeLine(w, &r)
		r.Files = r.Files[:0]
		return err
	})
	if err != nil {
		return err
	}

	r.Done = true
	return writeLine(w, &r)
}

// allLive returns the functions that have a live version by name, and perhaps the durable watches.
func (h *fileHandlers) allLive(ctx context.Context, withWatches bool) (map[string]*live, error) {
	list, err := registry.Present(ctx, h.triggers.session, h.triggers.accounts)
	if err != nil {
		return nil, err
	}

	byName := make(map[string]*live)
	for _, t := range list {
		_, isDurable := registry.NamedWatch(&t)
		isWatch := registry.IsWatch(t.Name) && t.Source == 0
		if t.Version == "" || (isWatch && !(isDurable && withWatches)) {
			continue
		}
		if byName[t.Name], err = h.liveOf(ctx, &t); err != nil {
			return nil, err
		}
	}
	return byName, nil
}
