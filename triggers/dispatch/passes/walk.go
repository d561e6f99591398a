package passes

import (
	"context"
	"errors"
	iofs "io/fs"
	"iter"
	"path"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A Selection says which files a pass is for.
type Selection struct {
	// Over is a glob. If Scheduled is set, it is the text of the schedule's globs instead.
	Over      string `json:"over"`
	Scheduled bool   `json:"scheduled,omitempty"`
	After     string `json:"after,omitempty"` // only files after this path
	Since     int64  `json:"since,omitempty"` // only files changed at or after this time, in ns
	// InRules leaves out the files that no rule selects. Release 0.10.0 had no such passes.
	InRules bool `json:"in_rules,omitempty"`
}

// Scheduled returns the Selection of a function's schedule, if that has globs.
func Scheduled(t *fs.Trigger) (s Selection, ok bool) {
	rule := registry.PassRule(t)
	if rule == nil {
		return s, false
	}
	return Selection{Over: strings.ToValidUTF8(registry.ReadyGlobsText(rule), "?"), Scheduled: true}, true
}

// selects reports whether an entry is a file of the Selection, apart from After.
func (s *Selection) selects(t *fs.Trigger, e *Entry) bool {
	if !e.Attr.IsRegular() || max(e.Attr.Mtime, e.Attr.Ctime) < s.Since {
		return false
	}
	return s.matches(t, e.Path)
}

// covers reports whether an arrival is for a file of the Selection, or for a folder that may have
// some.
func (s *Selection) covers(t *fs.Trigger, e *fs.Event) bool {
	if !e.IsFolderArrival() {
		return s.matches(t, e.Path)
	}
	return !s.Scheduled && (script.Within(Base(s.Over), e.Path) || doublestar.MatchUnvalidated(s.Over, e.Path+"/any") ||
		doublestar.MatchUnvalidated(path.Dir(s.Over), e.Path))
}

func (s *Selection) matches(t *fs.Trigger, p string) bool {
	if s.Scheduled {
		rule := registry.PassRule(t)
		return rule != nil && anyMatches(rule.Globs, p) && !anyMatches(rule.Not, p)
	}
	return doublestar.MatchUnvalidated(s.Over, p) && (p == s.Over || !excluded(t, p)) && (!s.InRules || WithinRules(t, p))
}

// WithinRules reports whether one of the trigger's rules selects a file, for events of any type.
func WithinRules(t *fs.Trigger, p string) bool { return registry.Selects(t, &fs.Event{Path: p}) }

// An Entry is a name that a walk has seen.
type Entry struct {
	Path     string
	Attr     *fs.Attr
	Selected bool // it is a file of the Selection
	Hidden   bool // the function's owner could not have found it
}

// Arrival returns the event of a file that arrives now.
func (e *Entry) Arrival(now int64) fs.Event {
	a := e.Attr
	return fs.Event{
		Type: fs.EventArrive, Path: e.Path, Ino: a.Ino, Mode: a.Mode, Version: a.Version, Size: a.Size, UID: a.UID,
		GID: a.GID, Time: now,
	}
}

// Walk iterates over the names at which a Selection may have files, depth first and in the order of
// names. It begins after s.After, and ends at the first error. It is no snapshot.
func Walk(ctx context.Context, m fs.Meta, clock func() int64, t *fs.Trigger, s Selection) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		w := walker{ctx: ctx, meta: m, clock: clock, t: t, s: s, globs: []string{s.Over}, yield: yield}
		if s.Scheduled {
			rule := registry.PassRule(t)
			if rule == nil {
				return
			}
			w.globs = rule.Globs
		}

		if err := w.start(); err != nil && err != errStopped {
			yield(Entry{}, err)
		}
	}
}

var errStopped = errors.New("the caller has ended the walk")

type walker struct {
	ctx   context.Context
	meta  fs.Meta
	clock func() int64
	t     *fs.Trigger
	s     Selection
	globs []string
	yield func(Entry, error) bool
}

// start visits the deepest path that contains all matches.
func (w *walker) start() error {
	top := Base(w.globs[0])
	for _, glob := range w.globs[1:] {
		for !script.Within(Base(glob), top) {
			top = path.Dir(top)
		}
	}

	a, err := w.find(&fs.Trigger{}, top)
	if errors.Is(err, iofs.ErrNotExist) || errors.Is(err, wake.ErrNotDir) {
		return nil
	}
	if err != nil {
		return err
	}

	_, err = w.find(w.t, top)
	hidden := errors.Is(err, iofs.ErrPermission)
	if err != nil && !hidden {
		return err
	}
	return w.visit(Entry{Path: top, Attr: &a, Hidden: hidden})
}

// find looks a path up as a trigger's owner. It follows all symbolic links but the last.
func (w *walker) find(t *fs.Trigger, p string) (fs.Attr, error) {
	h := host.New(w.ctx, w.meta, nil, w.clock, t, nil, 0)
	defer func() { _ = h.View().Close(w.ctx) }() // it has no changes

	a, err := h.Resolve(path.Dir(p))
	if err == nil && p != "/" {
		a, err = h.View().Lookup(w.ctx, a.Ino, path.Base(p))
	}
	switch fs.KindOf(err) {
	case fs.KindNotFound:
		err = iofs.ErrNotExist
	case fs.KindNotDir:
		err = wake.ErrNotDir
	case fs.KindAccess:
		err = iofs.ErrPermission
	}
	return a, err
}

// visit yields an entry unless it lies at or before s.After, and then what is below it.
func (w *walker) visit(e Entry) error {
	if w.s.After == "" || precedes(w.s.After, e.Path) {
		e.Selected = w.s.selects(w.t, &e)
		if !w.yield(e, nil) {
			return errStopped
		}
	} else if !script.Within(w.s.After, e.Path) {
		return nil
	}

	if e.Attr.IsDir() && w.mayMatchBelow(e.Path) {
		return w.list(e)
	}
	return nil
}

func (w *walker) list(dir Entry) (err error) {
	mayEnter, mayList := !dir.Hidden, !dir.Hidden
	if !dir.Hidden && w.t.Owner.UID != 0 {
		if mayEnter, mayList, err = w.rights(dir.Attr.Ino); err != nil {
			return err
		}
	}
	visit := func(name string, a *fs.Attr) error {
		p := path.Join(dir.Path, name)
		spelled := func(glob string) bool { return script.Within(Base(glob), p) }
		visible := mayEnter && (mayList || slices.ContainsFunc(w.globs, spelled))
		return w.visit(Entry{Path: p, Attr: a, Hidden: !visible})
	}

	last := ""
	if script.Within(w.s.After, dir.Path) && w.s.After != dir.Path {
		last, _, _ = strings.Cut(strings.TrimPrefix(w.s.After[len(dir.Path):], "/"), "/")
		a, err := w.meta.Lookup(w.ctx, dir.Attr.Ino, last)
		if err == nil {
			err = visit(last, &a)
		}
		if err != nil && !isGone(err) {
			return err
		}
	}

	for entry, err := range fs.Entries(w.ctx, w.meta, dir.Attr.Ino, last) {
		if err == nil {
			err = visit(entry.Name, &entry.Attr)
		}
		if err != nil && !isGone(err) {
			return err
		}
	}
	return nil
}

func isGone(err error) bool {
	kind := fs.KindOf(err)
	return kind == fs.KindNotFound || kind == fs.KindNotDir
}

// rights returns what the function's owner may do with a folder.
func (w *walker) rights(dir fs.Ino) (mayEnter, mayList bool, err error) {
	view := w.meta.Speculate(fs.SpeculateOptions{Cred: w.t.Owner})
	defer func() { _ = view.Close(w.ctx) }() // it has no changes

	_, entering := view.Lookup(w.ctx, dir, "any")
	_, listing := view.Names(w.ctx, dir, "", 1)
	for _, err := range []error{entering, listing} {
		if err != nil && !isGone(err) && fs.KindOf(err) != fs.KindAccess {
			return false, false, err
		}
	}
	return fs.KindOf(entering) != fs.KindAccess, fs.KindOf(listing) != fs.KindAccess, nil
}

func (w *walker) mayMatchBelow(dir string) bool {
	return dir != fs.ScriptDir && dir != fs.UploadDir && slices.ContainsFunc(w.globs, func(glob string) bool {
		base := Base(glob)
		return script.Within(base, dir) && base != dir || script.Within(dir, base) && !tooDeep(glob, dir)
	})
}

// Base returns the longest path that contains every match of a glob.
func Base(glob string) string {
	sign := strings.IndexAny(glob, `*?[{\`)
	if sign < 0 {
		return path.Clean(glob)
	}
	return path.Clean(glob[:strings.LastIndexByte(glob[:sign], '/')+1])
}

// tooDeep reports whether nothing below dir can match glob.
func tooDeep(glob, dir string) bool {
	return dir != "/" && !strings.Contains(glob, "**") && !strings.ContainsAny(glob, `{\`) &&
		strings.Count(dir, "/") >= strings.Count(glob, "/")
}

// precedes reports whether a walk reaches a before b.
func precedes(a, b string) bool {
	return slices.Compare(strings.Split(a, "/"), strings.Split(b, "/")) < 0
}

func anyMatches(globs []string, p string) bool {
	return slices.ContainsFunc(globs, func(glob string) bool { return doublestar.MatchUnvalidated(script.FilesOf(glob), p) })
}

// excluded reports whether only the exclusions of the trigger's rules keep p from matching. Such
// files are usually the function's own output.
func excluded(t *fs.Trigger, p string) bool {
	out := false
	for _, on := range t.On {
		if on.Events&(fs.EventArrive|fs.EventEvery) == 0 || !anyMatches(on.Globs, p) {
			continue
		}
		if !anyMatches(on.Not, p) {
			return false
		}
		out = true
	}
	return out
}
