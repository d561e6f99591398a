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
	"github.com/wakefs/wakefs/triggers"
)

// fileHandlers say what has become of files. They run on the leader.
type fileHandlers struct {
	meta     *meta.Node
	triggers *triggerHandlers
	queueing chan struct{} // holds a token during a run over missing files; capacity 1
}

// maxListedError bounds the error of a file in a list, in bytes. `function dead` has all of it.
const maxListedError = 1 << 10

// live describes what a function has under way that the metadata does not show for each file.
type live struct {
	trigger fs.Trigger
	isAhead func(*triggers.PassEntry) bool
}

// liveOf must be called before the files are read. A file that a pass reaches in between then
// counts as waiting, and never as missing.
func (h *fileHandlers) liveOf(ctx context.Context, t *fs.Trigger) (*live, error) {
	isAhead, err := h.triggers.dispatcher().AheadOfPasses(ctx, t)
	return &live{*t, isAhead}, err
}

// complete counts a file as waiting if a pass has yet to reach it.
func (l *live) complete(o *fs.Outcome) {
	getsNoEvent := o.Cause == fs.CauseHidden || (o.State == fs.FileWaiting && o.Cause != fs.CauseSchedule)
	if !getsNoEvent && l.isAhead(&triggers.PassEntry{Path: o.Path, Attr: &o.Attr}) {
		*o = fs.Outcome{Trigger: o.Trigger, Path: o.Path, Attr: o.Attr, State: fs.FileWaiting, Cause: fs.CausePass}
	}
}

func (h *fileHandlers) describe(from *fs.Outcome, underway map[fs.InvocationID]triggers.Underway) admin.Outcome {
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
	if fs.KindOf(err) == fs.KindNotFound && triggers.IsWatch(name) {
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
	list, err := h.triggers.session.Triggers(ctx)
	if err != nil {
		return fs.Trigger{}, err
	}

	for i := range list {
		if _, isNamed := triggers.NamedWatch(&list[i]); isNamed && list[i].Name == trigger {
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

	r := admin.FilesReport{Counts: make(map[fs.FileState]uint64), RejectedInARow: f.trigger.Stats.RejectedInARow}
	underway := h.triggers.dispatcher().Underway()
	ownFiles := path.Join("/state", q.Trigger) + "/"
	seen := 0
	err = h.meta.OutcomesOf(ctx, q.Trigger, func(o *fs.Outcome) error {
		f.complete(o)
		if o.State == fs.FileDone && strings.HasPrefix(o.Path, ownFiles) { // it has woken itself
			return nil
		}

		seen++
		r.Counts[o.State]++
		if o.Cause == fs.CauseHidden {
			r.Hidden++
		}
		if q.All || o.State.NeedsPerson() {
			r.Files = append(r.Files, h.describe(o, underway))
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

// maxFolderOutcomes bounds the response to "trigger.folder", whatever the number of functions.
const maxFolderOutcomes = 8 * admin.MaxFolderNames

// folder serves "trigger.folder".
func (h *fileHandlers) folder(ctx context.Context, q admin.FolderRequest) (r admin.FolderOutcomes, err error) {
	query := meta.FolderQuery{Folder: string(q.Folder), Reader: q.Reader, Heads: q.Related}
	if !path.IsAbs(query.Folder) || path.Clean(query.Folder) != query.Folder || len(q.Names) > admin.MaxFolderNames {
		return r, fs.Errorf("files", fs.KindInvalid, query.Folder, "expected a clean, absolute path, and at most %d names",
			admin.MaxFolderNames)
	}
	for _, name := range q.Names {
		query.Names = append(query.Names, string(name))
	}

	functions, err := h.allLive(ctx, q.Related)
	if err != nil || len(functions) == 0 {
		return r, err
	}

	underway := h.triggers.dispatcher().Underway()
	var lastNeedy, lastWaiting string
	err = h.meta.OutcomesIn(ctx, &query, func(o *fs.Outcome) error {
		f := functions[o.Trigger]
		if f == nil {
			return nil
		}
		f.complete(o)

		if o.State.NeedsPerson() && o.Path != lastNeedy {
			r.NeedPerson++
			lastNeedy = o.Path
		}
		if o.State == fs.FileWaiting && o.Path != lastWaiting {
			r.Waiting++
			lastWaiting = o.Path
		}

		isListed := query.Names != nil || (o.State.NeedsPerson() && r.NeedPerson <= admin.MaxFolderNames)
		if isListed && len(r.Files) == maxFolderOutcomes && query.Names != nil {
			return fs.Errorf("files", fs.KindTooBig, query.Folder, "too many functions handle these files; ask for fewer")
		}
		if isListed && len(r.Files) < maxFolderOutcomes {
			r.Files = append(r.Files, h.describe(o, underway))
		}
		return nil
	})
	return r, err
}

// aside serves "trigger.aside".
func (h *fileHandlers) aside(ctx context.Context, q admin.FolderRequest) (list admin.List[admin.AsideFolder], err error) {
	folders, err := h.meta.AsideOf(ctx, string(q.Folder))
	if err != nil {
		return nil, err
	}

	for _, folder := range folders {
		found, err := h.folder(ctx, admin.FolderRequest{Folder: []byte(folder), Reader: q.Reader})
		if err != nil {
			return nil, err
		}
		if found.NeedPerson > 0 {
			list = append(list, admin.AsideFolder{Folder: []byte(folder), NeedPerson: found.NeedPerson})
		}
	}
	return list, nil
}

// allLive returns the functions that have a live version by name, and perhaps the durable watches.
func (h *fileHandlers) allLive(ctx context.Context, withWatches bool) (map[string]*live, error) {
	list, err := h.triggers.session.Triggers(ctx)
	if err != nil {
		return nil, err
	}

	byName := make(map[string]*live)
	for _, t := range list {
		_, isDurable := triggers.NamedWatch(&t)
		isWatch := triggers.IsWatch(t.Name) && t.Source == 0
		if t.Version == "" || (isWatch && !(isDurable && withWatches)) {
			continue
		}
		if byName[t.Name], err = h.liveOf(ctx, &t); err != nil {
			return nil, err
		}
	}
	return byName, nil
}

// dismiss serves "trigger.dismiss".
func (h *fileHandlers) dismiss(ctx context.Context, q admin.FunctionRequest) (none admin.None, err error) {
	t, err := h.triggers.find(ctx, q.Trigger)
	if err != nil {
		return none, err
	}
	if err := triggers.DismissDiscards(ctx, h.triggers.session, &t, h.triggers.clock()); err != nil {
		return none, err
	}

	_, err = h.triggers.propose(ctx, &fs.SetTrigger{Name: q.Trigger, Dismiss: true})
	return none, err
}
