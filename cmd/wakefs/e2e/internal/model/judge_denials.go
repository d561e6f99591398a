package model

import (
	"errors"
	"path"

	"golang.org/x/sys/unix"
)

// What a tree has denied to somebody when it was deleted, it must deny once it is restored. The
// kernel is asked both times.

// strangerID is the user ID of a member of both teams who has no account.
const strangerID = 9999

// A denial is a use of a path that the path itself refuses, and not a folder above it.
type denial struct {
	user user
	path string
	mask uint32
}

// denials returns those of the office's people and of the stranger. An owner has none, because she
// can give herself any right.
func (w *world) denials(paths []string) (list []denial, err error) {
	o := w.office
	stranger := &user{name: "a stranger", uid: strangerID, gid: strangerID, groups: []int{o.id(red), o.id(blue)}}
	for _, u := range append([]*user{stranger}, o.people...) {
		for _, p := range paths {
			if u == o.user(w.intent[p].owner) {
				continue
			}
			refusesWay, err := w.refuses(denial{*u, path.Dir(p), unix.X_OK})
			if err != nil {
				return nil, err
			}
			if refusesWay {
				continue
			}
			for _, mask := range []uint32{unix.R_OK, unix.W_OK} {
				d := denial{*u, p, mask}
				refuses, err := w.refuses(d)
				if err != nil {
					return nil, err
				}
				if refuses {
					list = append(list, d)
				}
			}
		}
	}
	return list, nil
}

func (w *world) refuses(d denial) (bool, error) {
	err := d.user.access(w.onMount(d.path), d.mask)
	if errors.Is(err, unix.EACCES) {
		return true, nil
	}
	return false, err
}

func (w *world) judgeDenials(list []denial) error {
	for _, d := range list {
		refuses, err := w.refuses(d)
		if err != nil {
			return err
		}
		if !refuses {
			return faultf("intent: a restore revives a right", "%s has %d on %s", d.user.name, d.mask, d.path)
		}
	}
	return nil
}
