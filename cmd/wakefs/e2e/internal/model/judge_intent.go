package model

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// The other judges compare wakefs with a twin that adopts the console's ACLs, so both agree on a
// wrong one. This judge never reads an ACL. It compares whom the kernel admits on a mount with whom
// people have meant, in both directions.

// A verdict says whether a person is meant to read something.
type verdict int

const (
	mustNot verdict = iota
	undecided
	must
)

// reads returns the verdict for a person and an entry at p, which need not be recorded.
func (w *world) reads(person party, p string, m *meant) verdict {
	parties := w.office.partiesOf(person)
	switch {
	case slices.ContainsFunc(parties, m.has) && w.office.gone[w.office.user(person)]:
		return undecided // she lacks even her own group
	case slices.ContainsFunc(parties, m.has):
		return must
	case slices.ContainsFunc(parties, func(with party) bool { return m.perhaps[with] }):
		return undecided
	case m.owner == person || slices.Contains(w.intent.ownersAbove(p), person):
		return undecided // it is hers, but she may be unable to get there
	}
	return mustNot
}

// changes reports whether a person is meant to change a folder.
func (w *world) changes(person party, dir string) bool {
	m := w.intent[dir]
	switch {
	case person == administrator:
		return true
	case w.reads(person, dir, m) != must:
		return false
	case m.owner == person:
		return true
	case m.has(person) || m.perhaps[person]: // a share by name overrides that of a team
		return m.may[person]
	}
	return slices.ContainsFunc(w.office.partiesOf(person), func(with party) bool { return m.may[with] })
}

// onMount returns a path of the office in one of the mounts, which take turns.
func (w *world) onMount(p string) string { return filepath.Join(w.Mounts[len(w.taken)%2], w.shared(p)) }

// readable returns those of the paths that the kernel lets a person open.
func (w *world) readable(person party, paths []string) (list []string, err error) {
	err = w.office.user(person).do(func() error {
		for _, p := range paths {
			fd, err := unix.Open(w.onMount(p), unix.O_RDONLY|unix.O_CLOEXEC, 0)
			if errors.Is(err, unix.EACCES) {
				continue
			}
			if err != nil {
				return fmt.Errorf("%s opens %s: %w", person, p, err)
			}
			list = append(list, p)
			if err := unix.Close(fd); err != nil {
				return err
			}
		}
		return nil
	})
	return list, err
}

// judgeIntent has root and a person put a probe into every folder, and checks who can read all
// files, folders and probes.
func (w *world) judgeIntent() (err error) {
	all := intent{}
	var probes []string
	defer func() {
		for _, p := range probes {
			err = errors.Join(err, os.Remove(w.onMount(p)))
		}
	}()
	for i, p := range w.intent.paths() {
		m := w.intent[p]
		all[p] = m
		if !m.isDir {
			continue
		}
		makers := []party{administrator}
		writers := slices.DeleteFunc(slices.Clone(persons), func(person party) bool { return !w.changes(person, p) })
		if len(writers) > 0 {
			makers = append(makers, writers[(len(w.taken)+i)%len(writers)])
		}
		for _, maker := range makers {
			probe := path.Join(p, "probe-of-"+nameOf(maker))
			err := w.office.user(maker).do(func() error { return unix.Mknod(w.onMount(probe), unix.S_IFREG|0o666, 0) })
			if err != nil {
				return faultf("intent: a colleague cannot add a file after "+w.kind(), "%s: %v", probe, err)
			}
			probes = append(probes, probe)
			all[probe] = m.child(maker, false)
		}
	}
	for _, person := range persons {
		if err := w.judgeReader(person, all); err != nil {
			return err
		}
		if err := w.judgeWriter(person); err != nil {
			return err
		}
	}
	return nil
}

func (w *world) judgeReader(person party, all intent) error {
	readable, err := w.readable(person, all.paths())
	if err != nil {
		return err
	}
	for _, p := range all.paths() {
		if err := w.compare(person, p, w.reads(person, p, all[p]), slices.Contains(readable, p)); err != nil {
			return err
		}
	}
	return nil
}

// compare returns a fault unless the kernel's answer is the one that was meant.
func (w *world) compare(person party, p string, meant verdict, reads bool) error {
	w.verdicts[meant].Add(1)
	if meant == must && !reads {
		return faultf("intent: a colleague cannot read after "+w.kind(), "%s cannot read %s", person, p)
	}
	if meant == mustNot && reads {
		return faultf("intent: an outsider can read after "+w.kind(), "%s reads %s", person, p)
	}
	return nil
}

// judgeTeamResult checks who can read the result at p, which is in a new folder below dir. The
// maker has uploaded the first source. ownsIt says that her own function has made the result.
// isUnpacked says that the new folder is a result too.
func (w *world) judgeTeamResult(p, dir string, sources []string, maker party, ownsIt, isUnpacked bool) error {
	for _, person := range persons {
		readable, err := w.readable(person, []string{p})
		if err != nil {
			return err
		}
		meant := w.readsResult(person, dir, sources, person == maker, isUnpacked)
		if person == maker && ownsIt {
			meant = must
		}
		if err := w.compare(person, p, meant, len(readable) > 0); err != nil {
			return err
		}
	}
	return nil
}

// readsResult returns the verdict for a person and a result below dir.
func (w *world) readsResult(person party, dir string, sources []string, isUploader, isUnpacked bool) verdict {
	meant := must
	for _, p := range append([]string{dir}, sources...) {
		meant = min(meant, w.reads(person, p, w.intent[p]))
	}
	// An ACL cannot say "in both groups", so the others need one share that covers all sources.
	// If a team passes through dir, no team that lacks dir can stand for its members who have dir.
	passesThrough := func(with party) bool {
		isBelow := func(p string) bool { return w.intent[p].has(with) || w.intent[p].perhaps[with] }
		return !w.intent[dir].has(with) && !w.intent[dir].has(everybody) && slices.ContainsFunc(w.intent.below(dir), isBelow)
	}
	coversAll := func(with party) bool {
		lacksDir := with != person && !w.intent[dir].has(with)
		if isUnpacked && lacksDir && slices.ContainsFunc(teams, passesThrough) {
			return false
		}
		return !slices.ContainsFunc(sources, func(p string) bool {
			return !w.intent[p].has(with) && !w.intent[p].has(everybody)
		})
	}
	isNamedOnSome := slices.ContainsFunc(sources, func(p string) bool {
		return w.intent[p].has(person) || w.intent[p].perhaps[person]
	})
	hasOneShare := coversAll(person) || !isNamedOnSome && slices.ContainsFunc(w.office.partiesOf(person), coversAll)
	if !isUploader && !hasOneShare {
		return min(meant, undecided)
	}
	return meant
}

// judgeFunction checks that a person's function reads exactly the files that she can. That of a
// removed user or a viewer must not run.
func (w *world) judgeFunction(person party) error {
	if !w.runsFunctions(person) {
		return w.judgeWaking(person, "common")
	}
	files := slices.DeleteFunc(w.intent.paths(), func(p string) bool { return w.intent[p].isDir })
	want, err := w.readable(person, files)
	if err != nil {
		return err
	}
	got, err := w.call(w.office.user(person), "readable", w.shared("."), strings.Join(files, " "))
	if err != nil {
		return err
	}
	if got.output != strings.Join(want, "\n") {
		return faultf("intent: a function has other groups than its user after "+w.kind(),
			"%s reads %q, and her function %v", person, want, got)
	}
	return nil
}

func (w *world) runsFunctions(person party) bool {
	return !w.isGone(person) && w.office.roles[person] != roleViewer
}

// judgeWaking checks that a file in a folder wakes a person's function if she can browse to it, and
// does not if the folder is closed to her, or she is removed or a viewer.
func (w *world) judgeWaking(person party, dir string) error {
	u := w.office.user(person)
	w.calls++
	name := fmt.Sprint(w.name, ".", w.calls, ".", u.name)
	file := w.onMount(path.Join(dir, name))
	if err := unix.Mknod(file+".new", unix.S_IFREG|0o644, 0); err != nil {
		return err
	}
	if err := errors.Join(os.Rename(file+".new", file), w.awaitFunction(u), os.Remove(file)); err != nil {
		return err
	}
	_, err := os.Stat(w.mounted("replies", name))
	if unlessMissing(err) != nil {
		return err
	}
	meant := w.reads(person, dir, w.intent[dir])
	for _, p := range above(dir) {
		if w.reads(person, p, w.intent[p]) != must {
			meant = min(meant, undecided)
		}
	}
	if !w.runsFunctions(person) {
		meant = mustNot
	}
	if woken := err == nil; meant == must && !woken || meant == mustNot && woken {
		return faultf("intent: the wrong functions wake", "%s's function, by a file in %s: %v", person, dir, woken)
	}
	return nil
}

func nameOf(person party) string {
	if person == administrator {
		return root.name
	}
	return person.String()
}
