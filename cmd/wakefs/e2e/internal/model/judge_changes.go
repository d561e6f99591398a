package model

import (
	"errors"
	"path"
	"slices"

	"golang.org/x/sys/unix"
)

// This judge of an office asks the kernel who can change each file and folder, and who owns it.

// mustNotChange reports whether nothing that was meant lets a person change a path.
func (w *world) mustNotChange(person party, p string) bool {
	m := w.intent[p]
	mayChange := func(with party) bool { return m.may[with] || m.perhaps[with] && with != everybody }
	owns := m.owner == person || slices.Contains(w.intent.ownersAbove(p), person)
	return !owns && !slices.ContainsFunc(w.office.partiesOf(person), mayChange)
}

// changeable returns those of the recorded paths that the kernel lets a person change.
func (w *world) changeable(person party, paths []string) (list []string, err error) {
	err = w.office.user(person).do(func() error {
		for _, p := range paths {
			mask := uint32(unix.W_OK)
			if w.intent[p].isDir {
				mask |= unix.X_OK
			}
			err := unix.Faccessat2(unix.AT_FDCWD, w.onMount(p), mask, unix.AT_EACCESS)
			if err == nil {
				list = append(list, p)
			} else if !errors.Is(err, unix.EACCES) {
				return err
			}
		}
		return nil
	})
	return list, err
}

func (w *world) judgeWriter(person party) error {
	changeable, err := w.changeable(person, w.intent.paths())
	for _, p := range changeable {
		if w.mustNotChange(person, p) {
			return faultf("intent: a viewer can change something after "+w.kind(), "%s changes %s", person, p)
		}
	}
	return err
}

// A maker is a person who has made an entry of a folder.
type maker struct {
	person party
	dir    string
}

// makers returns the owners of the entries below top who are meant to change those entries'
// folders.
func (w *world) makers(top string) map[maker]bool {
	makers := map[maker]bool{}
	for _, p := range w.intent.below(top) {
		person, dir := w.intent[p].owner, path.Dir(p)
		if p != top && dir != "." && w.changes(person, dir) {
			makers[maker{person, dir}] = true
		}
	}
	return makers
}

func (w *world) stat(p string) (st unix.Stat_t, err error) { return st, unix.Stat(w.onMount(p), &st) }

// ownerOf returns the owner that a mount shows.
func (w *world) ownerOf(p string) (party, error) {
	st, err := w.stat(p)
	if st.Uid == 0 {
		return administrator, err
	}
	return party(int(st.Uid) - w.office.id(ann)), err
}

// judgeOwners checks that what a colleague has made below top has passed to top's owner, if and
// only if he may no longer change its folder. before is from makers. It records the new owners.
func (w *world) judgeOwners(top string, before map[maker]bool) error {
	heir := w.intent[top].owner
	for _, p := range w.intent.below(top)[1:] {
		former, dir := w.intent[p].owner, path.Dir(p)
		owner, err := w.ownerOf(p)
		switch {
		case err != nil:
			return err
		case owner != former && (owner != heir || w.changes(former, dir)):
			return faultf("intent: a colleague loses his file after "+w.kind(), "%s of %s is %s's", p, nameOf(former), nameOf(owner))
		case owner != former:
			w.intent.pass(p, heir)
		case former != heir && former != administrator && before[maker{former, dir}] && w.mustNotChange(former, dir):
			return faultf("intent: a colleague keeps his file after "+w.kind(), "%s is still %s's", p, former)
		}
	}
	return nil
}

// judgeLeaver checks that a person who has left a team can change nothing that she has made in a
// folder which she may no longer change. before is from makers. It records the new owners.
func (w *world) judgeLeaver(person party, before map[maker]bool) error {
	for _, p := range w.intent.paths() {
		dir := path.Dir(p)
		if dir == "." || w.intent[p].owner != person {
			continue
		}
		owner, err := w.ownerOf(p)
		if err != nil {
			return err
		}
		changeable, err := w.changeable(person, []string{p})
		switch {
		case err != nil:
			return err
		case owner != person && (w.changes(person, dir) || !slices.Contains(w.intent.ownersAbove(p), owner)):
			return faultf("intent: a colleague loses his file after "+w.kind(), "%s of %s is %s's", p, person, nameOf(owner))
		case owner != person:
			w.intent.pass(p, owner)
		case before[maker{person, dir}] && w.mustNotChange(person, dir) && len(changeable) > 0:
			return faultf("intent: a colleague keeps his file after "+w.kind(), "%s is still %s's", p, person)
		}
	}
	return nil
}

// pass gives an entry to another owner. The former one keeps what its folder shares with him.
func (in intent) pass(top string, heir party) {
	former, dir := in[top].owner, in[path.Dir(top)]
	mayHaveEntry := dir.perhaps[former] || slices.Contains(in.ownersAbove(top), former)
	in[top].owner = heir
	for _, p := range in.below(top) {
		m := in[p]
		switch {
		case dir.has(former) && m.has(former) && p != top:
			m.may[former] = m.may[former] && dir.may[former]
		case dir.has(former) || mayHaveEntry:
			m.doubt(former)
		default:
			m.forget(former)
		}
	}
}
