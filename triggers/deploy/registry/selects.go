package registry

import (
	"context"
	"slices"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
)

// Selects reports whether a version may get an event, whatever has queued that: one of its rules
// must select the file, unless a person has named it. The type does not count, so that a change
// from close to ready loses no backlog.
func Selects(t *fs.Trigger, e *fs.Event) bool {
	switch {
	case e.Path == "" || e.Type == fs.EventFolder || e.IsNamed():
		return true
	case e.IsFolderArrival():
		return globsOf(t).SelectsFolder(e.Path)
	}

	return slices.ContainsFunc(t.On, func(m fs.Match) bool {
		return matches(&m, e.Path) || (e.OldPath != "" && matches(&m, e.OldPath))
	})
}

// SelectorOfNamed returns the selector of a file that a person has named.
func SelectorOfNamed(t *fs.Trigger, e fs.Event) fs.Selector {
	e.Selector = fs.ByRule
	if Selects(t, &e) {
		return fs.ByBoth
	}
	return fs.ByPerson
}

func matches(m *fs.Match, p string) bool {
	match := func(glob string) bool {
		if glob == script.Temporary {
			return script.IsTemporary(p)
		}
		return doublestar.MatchUnvalidated(script.FilesOf(glob), p)
	}
	return slices.ContainsFunc(m.Globs, match) && !slices.ContainsFunc(m.Not, match)
}

// globsOf returns a Spec that has only the globs of a trigger's rules.
func globsOf(t *fs.Trigger) *script.Spec {
	s := new(script.Spec)
	for i := range t.On {
		s.Rules = append(s.Rules, script.Rule{Globs: t.On[i].Globs, Exclude: t.On[i].Not})
	}
	return s
}

// UnitOf returns the arrival that the metadata queues for that of a file in a pass. That is the
// same, or one of its quiet folder, which has no inode here.
func UnitOf(t *fs.Trigger, e fs.Event) fs.Event {
	folder := globsOf(t).FolderOf(e.Path)
	if folder == "" {
		return e
	}

	for _, m := range t.On {
		m.Globs = slices.DeleteFunc(slices.Clone(m.Globs), func(glob string) bool { return script.FilesOf(glob) != glob })
		if m.Events&(fs.EventArrive|fs.EventEvery) != 0 && matches(&m, e.Path) {
			return e
		}
	}
	return fs.Event{Type: fs.EventArrive, Path: folder, Mode: fs.ModeDir}
}

// CountUnselected counts the waiting events of a function that the version t would not get.
func CountUnselected(ctx context.Context, m fs.Meta, t *fs.Trigger) (n uint64, err error) {
	err = EachWaiting(ctx, m, t.Name, 0, func(inv *fs.Invocation) {
		if !Selects(t, &inv.Event) {
			n++
		}
	})
	return n, err
}
