package api

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/dispatch/passes"
	"github.com/wakefs/wakefs/triggers/script"
)

// This file lists the files that have nearly woken a function; see
// meta/internal/state/unit_strays.go.

const (
	// strayAge is how long a file must stay before it is listed. Until then, the rest of its
	// delivery, or its real name, is probably on the way.
	strayAge = time.Minute

	maxStrays     = 10   // listed for a function
	maxStrayNotes = 1000 // read for a function
)

// addStrays completes the rows of functions.
func (h *triggerHandlers) addStrays(ctx context.Context, rows []admin.Function) error {
	list, err := h.session.Triggers(ctx)
	if err != nil {
		return err
	}

	byName := make(map[string]*fs.Trigger, len(list))
	for i := range list {
		byName[list[i].Name] = &list[i]
	}
	for i := range rows {
		t := byName[rows[i].Name]
		if t == nil {
			continue
		}
		found, err := h.straysOf(ctx, t)
		if err != nil {
			return err
		}
		rows[i].Strays = found[:min(len(found), maxStrays)]
		rows[i].MoreStrays = len(found) > maxStrays
	}
	return nil
}

// straysOf returns a function's first strays by path, and one more than are listed. It deletes the
// notes that no longer hold.
func (h *triggerHandlers) straysOf(ctx context.Context, t *fs.Trigger) (found []admin.Stray, err error) {
	notes, err := h.strayNotes(t.Name, maxStrayNotes)
	if err != nil {
		return nil, err
	}

	var outdated []fs.Op
	for _, name := range slices.Sorted(maps.Keys(notes)) {
		var s fs.Stray
		d := fs.Decoder{B: notes[name]}
		s.Decode(&d)
		if d.Err != nil {
			return nil, fs.E("list", fs.KindCorrupt, name, d.Err)
		}

		if s.Dismissed || isYoung(&s, h.clock()) || len(found) > maxStrays {
			continue
		}

		_, err := h.files.Resolve(ctx, s.Path, false)
		switch kind := fs.KindOf(err); {
		case kind == fs.KindNotFound || kind == fs.KindNotDir || !concerns(t, &s):
			outdated = append(outdated, &fs.PutNote{Name: name, Old: notes[name]})
		case err != nil:
			return nil, err
		default:
			found = append(found, admin.Stray{Path: s.Path, Cause: s.Cause, Arrived: time.Unix(0, s.Time)})
		}
	}

	if len(outdated) > 0 {
		// If this fails, the next listing tries again.
		_, _ = h.session.Propose(ctx, &fs.Tx{Time: h.clock(), Ops: outdated}, fs.Accepted)
	}
	return found, nil
}

// isYoung reports whether a stray has not yet stayed for strayAge.
func isYoung(s *fs.Stray, now int64) bool {
	return s.Cause != fs.StrayOtherCase && s.Cause != fs.StrayLate && now-s.Time < int64(strayAge)
}

// concerns reports whether a stray is of interest under a function's present rules. An exclusion
// dismisses it, except for a mate, which rules often exclude.
func concerns(t *fs.Trigger, s *fs.Stray) bool {
	if s.Cause == fs.StrayTemporary && script.IsEvidentlyTemporary(s.Path) {
		return false
	}

	excludes := func(glob string) bool { return glob != script.Temporary && doublestar.MatchUnvalidated(glob, s.Path) }
	isAbove := func(glob string) bool { return script.Within(s.Path, passes.Base(glob)) }
	return slices.ContainsFunc(t.On, func(m fs.Match) bool {
		if s.Cause == fs.StrayLoneMate || s.Cause == fs.StrayLate && !slices.ContainsFunc(m.Not, excludes) {
			return len(m.Needs) > 0
		}
		return slices.ContainsFunc(m.Globs, isAbove) && !slices.ContainsFunc(m.Not, excludes)
	})
}
