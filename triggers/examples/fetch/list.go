package fetch

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/wakerclone"
)

// A listing is what step 1 has found.
type listing struct {
	files  []wakerclone.File
	unread wakerclone.Failures
	filter *wakerclone.Filter
	began  int64 // in Unix milliseconds
	ended  int64
}

// list is step 1.
func list(c *wake.Context, r *wakerclone.Remote) error {
	filter, err := checkSettings(r)
	if err != nil {
		return err
	}
	s := &listing{filter: filter, began: c.Now().UnixMilli()}
	if s.files, s.unread, err = r.Scan(From, filter); err != nil {
		return err
	}
	s.ended = c.Now().UnixMilli()

	l, o, err := openLedger(c)
	if err != nil {
		return err
	}
	if o.Skips && Existing == "fetch" {
		takeSkipped(l)
	}
	o.Skips = Existing == "skip"

	s.noteRenamed(l)
	s.noteChanges(c, l, setOf(o.Unseen))
	s.noteGone(l)
	o.Unseen = s.stillUnseen(o.Unseen)

	batches := append(group(c, l, s.units(l)), slices.Collect(slices.Chunk(s.undeleted(l), batchFiles))...)
	return errors.Join(r.Report(s.problems(l)), l.update(c, s.files), o.write(c), plan(c, l, batches))
}

// takeSkipped lets the files come that Existing=skip has left out.
func takeSkipped(l *ledger) {
	for _, e := range l.entries {
		if e.State == skipped {
			l.set(e.settled(resting))
		}
	}
}

// noteRenamed enters the files that step 3 has put aside before it broke off.
func (s *listing) noteRenamed(l *ledger) {
	for _, f := range s.files {
		if !isAside(f.Name) {
			continue
		}
		e := l.entries[inPlace(f.Name)]
		if known, ok := l.entries[f.Name]; e.State == toDelete && (!ok || known.Gone) {
			e.Name = f.Name
			l.set(e.settled(toDelete))
		}
	}
}

// noteChanges enters the listed files in the ledger.
func (s *listing) noteChanges(c *wake.Context, l *ledger, unseen pathSet) {
	var changed, unwanted, existing, shifted int
	for _, f := range s.files {
		e, isKnown := l.entries[f.Name]
		switch {
		case e.Version == f.Version && e.Gone && e.isHere():
			e.Gone = false
		case e.Version == f.Version:
			continue
		case Existing == "skip" && (!isKnown || e.State == skipped) && wasThereBefore(f.Name, unseen):
			e = e.changedTo(f, s.ended).settled(skipped)
			existing++
		case e.hasShifted(f):
			e.Version = f.Version
			shifted++
		default:
			e = e.changedTo(f, s.ended)
			changed++
			if !s.filter.Takes(f.Name) {
				unwanted++
			}
		}
		l.set(e)
	}

	tell := func(count int, what string) {
		if count > 0 {
			c.Logf("%d of %d files %s", count, len(s.files), what)
		}
	}
	tell(changed-unwanted, "are new or have changed")
	tell(unwanted, "are new, but left out by Match or Skip, or as temporary or hidden")
	tell(existing, "were there before, and are left out by Existing=skip")
	tell(shifted, "have only moved to another time zone")
}

func wasThereBefore(name string, unseen pathSet) bool { return unseen.covers(name) && !isAside(name) }

// noteGone marks the files that the source lacks. The copy of such a file may be the only one.
func (s *listing) noteGone(l *ledger) {
	listed := make(map[string]bool, len(s.files))
	for _, f := range s.files {
		listed[f.Name] = true
	}

	for name, e := range l.entries {
		if !listed[name] && !e.Gone {
			e.Gone = true
			l.set(e)
		}
	}
}

// stillUnseen returns the parts of the unseen folders that this listing has not read either.
func (s *listing) stillUnseen(folders []string) []string {
	failed := slices.Collect(maps.Keys(s.unread))
	unseen := setOf(folders)
	unread := setOf(failed)

	both := slices.DeleteFunc(append(failed, folders...), func(p string) bool {
		return !unseen.covers(p) || !unread.covers(p)
	})
	slices.Sort(both)
	return slices.Compact(both)
}

// units returns the units that have rested, with those of their files that are still to come.
func (s *listing) units(l *ledger) (units []*unit) {
	incomplete := map[string]bool{}
	for name := range s.unread {
		incomplete[unitOf(name)] = true
	}

	for _, f := range s.files {
		e := l.entries[f.Name]
		if e.isHere() || (e.State == skipped && Unit == "file") {
			continue
		}

		// The names are sorted, so those of a folder follow each other.
		if name := unitOf(e.Name); len(units) == 0 || units[len(units)-1].name != name {
			units = append(units, &unit{name: name, early: incomplete[name]})
		}
		u := units[len(units)-1]
		u.early = u.early || s.began-e.Since < quiet() || s.began < e.Retry
		u.files = append(u.files, e.Name)
	}

	units = slices.DeleteFunc(units, func(u *unit) bool { return u.early || !u.isWanted(l) })
	for _, u := range units {
		u.listed = len(u.files)
		u.files = slices.DeleteFunc(u.files, func(name string) bool { return !s.filter.Takes(name) })
	}
	return units
}

// undeleted returns the files for which step 3 is due again.
func (s *listing) undeleted(l *ledger) (due []string) {
	if Mode != "move" {
		return nil
	}
	for _, f := range s.files {
		if e := l.entries[f.Name]; e.State == toDelete && e.Retry <= s.began && s.filter.Takes(e.Name) {
			due = append(due, e.Name)
		}
	}
	return due
}

// problems returns a line for each path that needs a person.
func (s *listing) problems(l *ledger) (lines []string) {
	for name, reason := range s.unread {
		lines = append(lines, fmt.Sprintf("cannot read %q at the source: %v; correct that, or add it to Skip", name, reason))
	}

	for _, f := range s.files {
		switch e := l.entries[f.Name]; {
		case e.Failures == 0 || !e.needsPerson(s.ended) || !s.filter.Takes(e.Name):
		case e.State != toDelete:
			lines = append(lines, fmt.Sprintf("cannot take %q from the source: %s", e.Name, e.Error))
		case Mode == "move":
			lines = append(lines, fmt.Sprintf("%q has come, but cannot be deleted at the source: %s; "+
				"allow that, or set Mode=copy", e.Name, e.Error))
		}
	}
	return lines
}

// A pathSet has paths below From.
type pathSet map[string]bool

func setOf(paths []string) pathSet {
	set := pathSet{}
	for _, p := range paths {
		set[p] = true
	}
	return set
}

// covers reports whether the set has a path, or a folder above it.
func (set pathSet) covers(name string) bool {
	for !set[name] && path.Dir(name) != name {
		name = path.Dir(name)
	}
	return set[name]
}
