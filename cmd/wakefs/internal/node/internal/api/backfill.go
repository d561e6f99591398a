package api

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/passes"
	"github.com/wakefs/wakefs/triggers/script"
)

// handledSince returns a lower bound, in ns, for the change time of the files that a version of the
// trigger may have handled.
func (h *triggerHandlers) handledSince(ctx context.Context, t *fs.Trigger, prefix string) (int64, error) {
	versions, err := h.session.TriggerVersions(ctx, t.Name)
	if err != nil {
		return 0, err
	}
	want, err := pickVersion(t, versions, prefix)
	if err != nil {
		return 0, err
	}
	i := slices.IndexFunc(versions, func(v fs.TriggerVersion) bool { return v.Version == want })
	return versions[i].Since, nil
}

// triggerRun serves "trigger.run": it queues events for existing files.
func (h *triggerHandlers) triggerRun(ctx context.Context, req []byte, w io.Writer) error {
	b := &backfill{h: h, out: w}
	if err := json.Unmarshal(req, &b.q); err != nil {
		return fs.E("call", fs.KindInvalid, "", err)
	}
	if err := checkOver(b.q.Over); err != nil {
		return err
	}
	t, err := h.findSaved(ctx, b.q.Trigger)
	if err != nil {
		return err
	}
	b.t = &t
	b.q.Over = filesOf(&t, b.q.Over)
	if t.Version == "" {
		return errNeverLive("run", t.Name)
	}
	if b.q.SinceVersion != "" {
		if b.q.Since, err = h.handledSince(ctx, &t, b.q.SinceVersion); err != nil {
			return err
		}
	}
	if b.waiting, err = h.waitingEvents(ctx, &t); err != nil {
		return err
	}
	switch scheduled, isPass := passes.Scheduled(&t); {
	case b.q.Due != 0 && (isPass || b.q.Over != ""):
		err = fs.Errorf("run", fs.KindInvalid, t.Name, "a run over files has no due time; omit --due")
	case b.q.Over != "":
		inRules := !b.q.OutsideRules && !b.q.Now
		err = b.runGlob(ctx, passes.Selection{Over: b.q.Over, After: b.q.After, Since: b.q.Since, InRules: inRules})
	case isPass && b.q.DryRun:
		err = b.runGlob(ctx, scheduled)
	default:
		err = b.runOnce(ctx)
	}
	if err == nil {
		err = b.flush()
	}
	if err != nil {
		return err
	}
	b.r.Done = true
	return writeLine(w, &b.r)
}

func checkOver(glob string) error {
	if glob != "" && (!strings.HasPrefix(glob, "/") || !doublestar.ValidatePattern(glob)) {
		return fs.Errorf("run", fs.KindInvalid, "", "invalid glob %q: expected a pattern of absolute paths", glob)
	}
	return nil
}

func errNeverLive(op, name string) error {
	return fs.Errorf(op, fs.KindInvalid, name,
		"the function has no live version because its script was refused; see `wakefs function show %s`", name)
}

// filesOf returns the glob for the files that a user means. For folders that the function's rules
// select, these are the files below them: the metadata then queues the folders.
func filesOf(t *fs.Trigger, over string) string {
	namesFolder := func(glob string) bool {
		return strings.HasSuffix(glob, "/") && doublestar.MatchUnvalidated(glob, over+"/")
	}
	isFolder := slices.ContainsFunc(t.On, func(on fs.Match) bool { return slices.ContainsFunc(on.Globs, namesFolder) })
	if isFolder && !passes.WithinRules(t, over) && !strings.HasSuffix(over, "/") && !strings.HasSuffix(over, "**") {
		over += "/"
	}
	return script.FilesOf(over)
}

// runOnce handles one event without a file, as the trigger's schedule would produce.
func (b *backfill) runOnce(ctx context.Context) error {
	if b.t.Every == "" {
		return fs.Errorf("run", fs.KindInvalid, b.t.Name, "the function has no schedule: specify the files to run it on")
	}

	if b.q.Due > b.h.clock() {
		return fs.Errorf("run", fs.KindInvalid, b.t.Name, "the time of --due has not come yet; name an earlier one")
	}

	event := fs.Event{Type: fs.EventEvery, Time: cmp.Or(b.q.Due, b.h.clock())}
	if err := b.note(ctx, event); err != nil || b.q.DryRun {
		return err
	}
	if b.q.Due == 0 && b.waiting[keyOf(&event)] { // a waiting run does not stand for another time
		b.r.Waiting = 1
		return nil
	}

	_, err := b.h.propose(ctx, &fs.Enqueue{Trigger: b.t.Name, Event: event})
	b.r.Queued = 1
	return err
}

// runGlob handles the files that match the glob. It counts them first, and then leaves them to a
// pass.
func (b *backfill) runGlob(ctx context.Context, selection passes.Selection) error {
	if passes.Base(b.q.Over) == "/" {
		st, err := b.h.session.Status(ctx)
		if err != nil {
			return err
		}
		b.r.Of = st.Inodes
	}

	isAhead, err := b.h.dispatcher().AheadOfPasses(ctx, b.t)
	if err != nil {
		return err
	}

	plan := passes.Plan{Selection: selection}
	var last fs.Event
	units, lastUnit := uint64(0), ""
	whole := selection
	whole.InRules = false // to count the files that are left out
	for e, err := range passes.Walk(ctx, b.h.session, b.h.clock, b.t, whole) {
		if err != nil {
			return err
		}
		if e.Selected && !selection.Scheduled && !passes.WithinRules(b.t, e.Path) {
			b.r.OutsideRules++
			b.r.FirstOutsideRules = cmp.Or(b.r.FirstOutsideRules, e.Path)
			e.Selected = !selection.InRules
		}
		if plan.Count(&e) {
			last = e.Arrival(b.h.clock())
			if unit := registry.UnitOf(b.t, last).Path; unit != lastUnit {
				units, lastUnit = units+1, unit
			}
			waits := b.waiting[keyOf(&last)] || b.waiting[eventKey{typ: fs.EventArrive, path: lastUnit}]
			if !b.q.DryRun && (waits || isAhead(&e)) {
				b.r.Waiting++
			}
		}
		if err := b.visit(ctx, &e); err != nil {
			return err
		}
	}

	switch {
	case b.q.DryRun:
		return nil
	case b.q.Now:
		return b.runNext(ctx, units, last)
	case plan.Total > b.r.Waiting:
		if err := b.h.dispatcher().StartPass(ctx, b.t, &plan); err != nil {
			return err
		}
	}
	b.r.Queued = plan.Total - b.r.Waiting
	b.r.Last = b.at
	return nil
}

// runNext makes the only file that matches, or the only quiet folder, the function's next.
func (b *backfill) runNext(ctx context.Context, files uint64, arrival fs.Event) error {
	if files == 0 {
		return fs.Errorf("run", fs.KindNotFound, b.t.Name, "no file that the function can see matches %q; "+
			"give its path from the root of the file system", b.q.Over)
	}
	if files > 1 {
		return fs.Errorf("run", fs.KindInvalid, b.t.Name, "%d files match %q, and --now is for one", files, b.q.Over)
	}

	queued, err := b.h.dispatcher().RunNext(ctx, b.t, arrival)
	b.r.Next, b.r.Queued, b.r.Waiting = true, 0, 1
	if queued {
		b.r.Queued, b.r.Waiting = 1, 0
	}
	return err
}

// An eventKey is equal for two events if a function needs only one of them.
type eventKey struct {
	typ  fs.EventType
	ino  fs.Ino
	path string
}

func keyOf(e *fs.Event) eventKey {
	if e.IsFolderArrival() {
		return eventKey{typ: e.Type, path: e.Path}
	}
	return eventKey{e.Type, e.Ino, e.Path}
}

// waitingEvents returns the events that the trigger has yet to handle, and that a run need not
// queue again.
func (h *triggerHandlers) waitingEvents(ctx context.Context, t *fs.Trigger) (map[eventKey]bool, error) {
	set := make(map[eventKey]bool)
	err := passes.EachStandIn(ctx, h.session, t.Name, func(e *fs.Event) { set[keyOf(e)] = true })
	return set, err
}

// runPage is how many records are read, or paths reported, at once.
const runPage = 512

// backfill is the state of one run over existing files.
type backfill struct {
	h        *triggerHandlers
	q        admin.RunRequest
	t        *fs.Trigger
	r        admin.RunReport
	out      io.Writer
	waiting  map[eventKey]bool
	at       string // the last path examined
	reported uint64 // Scanned at the last report
}

// visit counts a name, and shows a selected file if this is a dry run.
func (b *backfill) visit(ctx context.Context, e *passes.Entry) error {
	b.r.Scanned++
	if !e.Attr.IsDir() {
		b.at = e.Path
	}

	if e.Selected {
		if err := b.note(ctx, e.Arrival(b.h.clock())); err != nil {
			return err
		}
	}

	if len(b.r.Previews) > 0 || b.r.Scanned-b.reported >= 16*runPage || len(b.r.Paths) >= runPage {
		return b.flush()
	}
	return nil
}

// note counts an event, and previews or lists it if this is a dry run.
func (b *backfill) note(ctx context.Context, ev fs.Event) error {
	b.r.Matched++
	switch {
	case b.q.DryRun && b.q.Effects:
		e, err := b.h.dispatcher().Preview(ctx, b.t, ev)
		if err != nil {
			return err
		}
		b.r.Previews = append(b.r.Previews, admin.Entry{Entry: e})
	case b.q.DryRun:
		if ev.Path != "" {
			b.r.Paths = append(b.r.Paths, ev.Path)
		}
	}
	return nil
}

// flush writes a progress report.
func (b *backfill) flush() error {
	if b.q.DryRun { // otherwise nothing is queued yet
		b.r.Last = b.at
	}
	b.reported = b.r.Scanned
	err := writeLine(b.out, &b.r)
	b.r.Paths, b.r.Previews = nil, nil
	return err
}
