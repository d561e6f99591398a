package command

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/wakefs/wakefs/triggers/wake"
)

// A named path implies others: x.db its journal, and page-%d.png all pages. But users choose the
// names of their uploads, and so what these imply. An implied file therefore exists for a program
// only if the owners of the files that the command names can read it themselves.

// givens are the files that a command names, as they were before it started.
type givens struct {
	attrs map[string]wake.Attr // of those that exist, by path
	users map[uint32]string    // a path for each of their owners except root
}

func statGivens(host Host, paths []string) (givens, error) {
	g := givens{attrs: map[string]wake.Attr{}, users: map[uint32]string{}}
	for _, p := range paths {
		if !host.MayLook(p) { // the argument may be no path at all
			continue
		}
		a, err := host.RecentStat(p)
		if errors.Is(err, wake.ErrIO) {
			return g, err
		}
		if err != nil {
			continue // the program gets the same error
		}
		g.attrs[p] = a
		if a.UID != 0 {
			g.users[a.UID] = p
		}
	}
	return g, nil
}

func (g *givens) exists(p string) bool {
	_, ok := g.attrs[p]
	return ok
}

// reveals reports whether the program may see an existing file that the paths in namers imply.
func (v *view) reveals(p string, a *wake.Attr, namers []string) (bool, error) {
	if a.Mode&fs.ModeSymlink != 0 { // it leads only to what is visible
		return true, nil
	}
	// A journal has the owner and mode of its database.
	companion := func(namer string) bool {
		named, ok := v.scope.givens.attrs[namer]
		return ok && a.Mode.IsRegular() && named.UID == a.UID && named.GID == a.GID && named.Mode == a.Mode
	}
	if slices.ContainsFunc(namers, companion) {
		return true, nil
	}
	for uid, own := range v.scope.givens.users {
		guards, err := v.call.Host.Guards(p, own) // the user can enter the folders above own
		if err != nil {
			return false, err
		}
		if !readableBy(uid, guards) {
			return false, nil
		}
	}
	return true, nil
}

// readableBy reports whether a user can read guards[0] through the directories that follow it,
// whichever groups the user is in.
func readableBy(uid uint32, guards []wake.Attr) bool {
	for i, g := range guards {
		var everybody fs.FileMode
		if i == 0 {
			everybody |= 0o044
		}
		if g.Mode.IsDir() {
			everybody |= 0o011
		}
		if g.UID != uid && g.Mode&everybody != everybody {
			return false
		}
	}
	return true
}

// conceal records that an implied file does not exist for the program. It may be an earlier result,
// so the program can replace it, unless it accompanies a named file as a journal does.
func (v *view) conceal(p string, namers []string) {
	v.concealed[p] = !slices.ContainsFunc(namers, v.scope.givens.exists)
	v.noteHidden(p)
}

// makeWay removes a concealed file that the program is about to replace.
func (v *view) makeWay(p string) error {
	replaceable, concealed := v.concealed[p]
	if !concealed {
		return nil
	}
	if !replaceable {
		return v.refuse(p)
	}
	err := v.call.Host.Remove(p)
	if err == nil {
		delete(v.concealed, p)
	}
	return err
}
