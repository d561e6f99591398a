package api

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers"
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
	if b.q.Over != "" && (!strings.HasPrefix(b.q.Over, "/") || !doublestar.ValidatePattern(b.q.Over)) {
		return fs.Errorf("run", fs.KindInvalid, "", "invalid glob %q: expected a pattern of absolute paths", b.q.Over)
	}
	t, err := h.findSaved(ctx, b.q.Trigger)
	if err != nil {
		return err
	}
	b.t = &t
	if t.Version == "" {
		return fs.Errorf("run", fs.KindInvalid, t.Name,
			"the function has no live version because its script was refused; see `wakefs function show %s`", t.Name)
	}
	if b.q.SinceVersion != "" {
		if b.q.Since, err = h.handledSince(ctx, &t, b.q.SinceVersion); err != nil {
			return err
		}
	}
	if b.waiting, err = h.waitingEvents(ctx, &t); err != nil {
		return err
	}
	if b.q.Over == "" {
		err = b.runOnce(ctx)
	} else {
		err = b.runGlob(ctx)
	}
	if err == nil {
		err = b.flush(ctx)
	}
	if err != nil {
		return err
	}
	b.r.Done = true
	return writeLine(w, &b.r)
}

// runOnce handles one event without a file, as the trigger's schedule would produce.
func (b *backfill) runOnce(ctx context.Context) error {
	if b.t.Every == "" {
		return fs.Errorf("run", fs.KindInvalid, b.t.Name, "the function has no schedule: specify the files to run it on")
	}
	return b.handle(ctx, fs.Event{Type: fs.EventEvery, Time: b.h.clock()})
}

// runGlob handles the files that match the glob.
func (b *backfill) runGlob(ctx context.Context) error {
	base := globBase(b.q.Over)
	if base == "/" {
		st, err := b.h.session.Status(ctx)
		if err != nil {
			return err
		}
		b.r.Of = st.Inodes
	}
	a, err := b.h.files.Resolve(ctx, base, false)
	switch {
	case fs.KindOf(err) == fs.KindNotFound:
		return nil // nothing matches
	case err != nil:
		return err
	case a.IsDir():
		return b.walk(ctx, a.Ino, base)
	}
	return b.visit(ctx, base, &a)
}

// An eventKey is equal for two events if a function needs only one of them.
type eventKey struct {
	typ  fs.EventType
	ino  fs.Ino
	path string
}

func keyOf(e *fs.Event) eventKey { return eventKey{e.Type, e.Ino, e.Path} }

// waitingEvents returns the events that the trigger has yet to handle.
func (h *triggerHandlers) waitingEvents(ctx context.Context, t *fs.Trigger) (map[eventKey]bool, error) {
	set := make(map[eventKey]bool)
	for after := fs.InvocationID(0); t.Stats.Backlog > 0; {
		page, err := h.session.Waiting(ctx, t.Name, after, runPage, false)
		if err != nil || len(page) == 0 {
			return set, err
		}
		for i := range page {
			after = page[i].ID
			set[keyOf(&page[i].Event)] = true
		}
	}
	return set, nil
}

// globBase returns the longest path that contains every match of glob.
func globBase(glob string) string {
	meta := strings.IndexAny(glob, `*?[{\`)
	if meta < 0 {
		return path.Clean(glob)
	}
	return path.Clean(glob[:strings.LastIndexByte(glob[:meta], '/')+1])
}

const (
	runPage  = 512 // records per read
	runBatch = 256 // events per Tx
)

// backfill is the state of one run over existing files.
type backfill struct {
	h        *triggerHandlers
	q        admin.RunRequest
	t        *fs.Trigger
	r        admin.RunReport
	out      io.Writer
	waiting  map[eventKey]bool
	ops      []fs.Op
	at       string // the last path examined
	reported uint64 // Scanned at the last report
}

// walk visits a folder depth-first, in name order.
func (b *backfill) walk(ctx context.Context, dir fs.Ino, at string) error {
	for e, err := range fs.Entries(ctx, b.h.session, dir, "") {
		if kind := fs.KindOf(err); kind == fs.KindNotFound || kind == fs.KindNotDir {
			return nil // removed concurrently
		}
		if err != nil {
			return err
		}
		p := path.Join(at, e.Name)
		switch {
		case e.Attr.IsDir():
			if p != triggers.Dir && p != fs.UploadDir && !b.passed(p, true) && !tooDeep(b.q.Over, p) {
				err = b.walk(ctx, e.Attr.Ino, p)
			}
		case !b.passed(p, false):
			err = b.visit(ctx, p, &e.Attr)
		}
		if err != nil {
			return err
		}
		b.r.Scanned++
	}
	return nil
}

// passed reports whether p, and for a folder everything below it, precedes the resume point.
func (b *backfill) passed(p string, dir bool) bool {
	if b.q.After == "" {
		return false
	}
	at, from := strings.Split(p, "/"), strings.Split(b.q.After, "/")
	if dir && len(from) > len(at) {
		return slices.Compare(at, from[:len(at)]) < 0
	}
	return slices.Compare(at, from) <= 0
}

// tooDeep reports whether nothing below dir can match glob.
func tooDeep(glob, dir string) bool {
	return !strings.Contains(glob, "**") && !strings.ContainsAny(glob, `{\`) &&
		strings.Count(dir, "/") >= strings.Count(glob, "/")
}

// excluded reports whether only the exclusions of the trigger's rules keep p from matching. Such
// files are usually the function's own output.
func excluded(t *fs.Trigger, p string) bool {
	match := func(glob string) bool { return doublestar.MatchUnvalidated(glob, p) }
	out := false
	for _, on := range t.On {
		if on.Events&fs.EventArrive == 0 || !slices.ContainsFunc(on.Globs, match) {
			continue
		}
		if !slices.ContainsFunc(on.Not, match) {
			return false
		}
		out = true
	}
	return out
}

// withinRules reports whether one of the trigger's rules selects p, for events of any type.
func withinRules(t *fs.Trigger, p string) bool {
	match := func(glob string) bool { return doublestar.MatchUnvalidated(glob, p) }
	return slices.ContainsFunc(t.On, func(on fs.Match) bool {
		return slices.ContainsFunc(on.Globs, match) && !slices.ContainsFunc(on.Not, match)
	})
}

// visit handles a file if the request selects it.
func (b *backfill) visit(ctx context.Context, p string, a *fs.Attr) error {
	b.at = p
	if a.IsRegular() && max(a.Mtime, a.Ctime) >= b.q.Since && doublestar.MatchUnvalidated(b.q.Over, p) &&
		(p == b.q.Over || !excluded(b.t, p)) {
		if !withinRules(b.t, p) {
			b.r.OutsideRules++
			b.r.FirstOutsideRules = cmp.Or(b.r.FirstOutsideRules, p)
		}
		return b.handle(ctx, arrivalOf(p, a, b.h.clock()))
	}
	return b.flushIfFull(ctx)
}

// arrivalOf returns the event of a file that arrives now.
func arrivalOf(p string, a *fs.Attr, now int64) fs.Event {
	return fs.Event{
		Type: fs.EventArrive, Path: p, Ino: a.Ino, Mode: a.Mode, Version: a.Version, Size: a.Size, UID: a.UID,
		GID: a.GID, Time: now,
	}
}

// handle previews, lists or queues an event, as requested.
func (b *backfill) handle(ctx context.Context, ev fs.Event) error {
	b.r.Matched++
	switch {
	case b.q.DryRun && b.q.Effects:
		e, err := b.h.dispatcher().Preview(ctx, b.t, ev)
		if err != nil {
			return err
		}
		b.r.Previews = append(b.r.Previews, admin.Entry{Entry: e})
		return b.flush(ctx)
	case b.q.DryRun:
		if ev.Path != "" {
			b.r.Paths = append(b.r.Paths, ev.Path)
		}
	case b.waiting[keyOf(&ev)]:
		b.r.Waiting++
	default:
		b.ops = append(b.ops, &fs.Enqueue{Trigger: b.q.Trigger, Event: ev})
	}
	return b.flushIfFull(ctx)
}

// flushIfFull calls flush when enough has accumulated.
func (b *backfill) flushIfFull(ctx context.Context) error {
	if len(b.ops) >= runBatch || b.r.Scanned-b.reported >= 16*runPage || len(b.r.Paths) >= runPage {
		return b.flush(ctx)
	}
	return nil
}

// flush queues the accumulated events and writes a progress report.
func (b *backfill) flush(ctx context.Context) error {
	if len(b.ops) > 0 {
		res, err := b.h.session.Propose(ctx, &fs.Tx{Time: b.h.clock(), Ops: b.ops}, fs.Committed)
		if err != nil {
			return err
		}
		for i := range res.Ops {
			if res.Ops[i].ID != 0 { // 0 if the file is hidden from the function's owner
				b.r.Queued++
			}
		}
		b.ops = nil
	}
	b.r.Last, b.reported = b.at, b.r.Scanned
	err := writeLine(b.out, &b.r)
	b.r.Paths, b.r.Previews = nil, nil
	return err
}
