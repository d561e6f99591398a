package model

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
)

// A pastRule says whether a user may read a path, and whether wakefs must allow that.
type pastRule func(u *user, p string) (may, must bool, err error)

// mayReadPast reports whether a user has the permissions of then, and the last ones since, for a
// path of an earlier tree. Those include the permissions of the folders that it has moved to, and
// of the file that has replaced it.
func (w *world) mayReadPast(u *user, then tree, p string) (may bool, err error) {
	if !slices.Contains(then[p].readers, u) {
		return false, nil
	}
	err = u.do(func() error {
		n := w.inodes[then[p].ino]
		owns := int(n.last.uid) == u.uid
		reaches := !n.hasMovedSince(then) || w.permitsLast(n)
		newest := n.lastSuccessor()
		may = w.permitsNow(then, p) && reaches && (owns || newest == n || w.permitsLast(newest))
		return nil
	})
	return may, err
}

// hasMovedSince reports whether a file has a path that it lacked in an earlier tree. Losing one of
// several hard links is no move.
func (n *inode) hasMovedSince(then tree) bool {
	for name, e := range n.lastIn {
		hadName := then[name] != nil && then[name].ino == e.ino
		if e.ino == n.last.ino && !hadName {
			return true
		}
	}
	return false
}

// permitsLast reports whether the calling thread could read a file at one of its last names.
func (w *world) permitsLast(n *inode) bool {
	for name, e := range n.lastIn {
		if e.ino == n.last.ino && w.permitsNow(n.lastIn, name) {
			return true
		}
	}
	return false
}

func (w *world) openSnapshot(mount string) (string, tree, pastRule, error) {
	if w.snapshot == nil {
		return "", nil, nil, nil
	}
	top := path.Join("/.past", w.name, w.name)
	got, err := scan(mount+top, nil)
	if err == nil && difference(got, w.snapshot) != "" {
		err = faultf("past: a snapshot has changed", "%s", difference(got, w.snapshot))
	}
	return top, got, func(u *user, p string) (may, must bool, err error) {
		may, err = w.mayReadPast(u, w.snapshot, p)
		now := w.tree[p]
		unmoved := now != nil && now.ino == w.snapshot[p].ino
		return may, may && unmoved && slices.Contains(now.readers, u), err
	}, err
}

// versionSuffix is what the trash adds to the names of earlier versions, and editors to backups.
var versionSuffix = regexp.MustCompile(`(~\d*)+(/|$)`)

func withoutVersions(p string) string { return versionSuffix.ReplaceAllString(p, "$2") }

// openTrash checks that the trash lists each file that was deleted or overwritten. A user may read
// an entry if a file with its path and content was readable when it was lost, and has been since.
func (w *world) openTrash(mount string) (string, tree, pastRule, error) {
	top := path.Join("/.past/deleted", w.name)
	got, err := scan(mount+top, nil)
	if unlessMissing(err) != nil {
		return "", nil, nil, err
	}
	versions := map[string][]*loss{}
	for _, l := range w.losses {
		listed := false
		for p, e := range got {
			samePath := withoutVersions(p) == withoutVersions(l.path)
			if samePath && e.isDir() == l.entry().isDir() && e.content == l.entry().content {
				versions[p] = append(versions[p], l)
			}
			listed = listed || e.content == l.entry().content
		}
		isLast := w.inodes[l.entry().ino].last == l.entry() // no undo has brought it back
		if l.cause == deletes && l.entry().isDir() && isLast && !showsFolder(got, l) {
			return "", nil, nil, faultf("past: the trash lacks a folder's attributes", "%s was %v",
				l.path, l.entry())
		}
		if !listed && l.belongsInTrash() {
			return "", nil, nil, faultf("past: the trash does not list what a step "+string(l.cause), "%s, which was %v",
				l.path, l.entry())
		}
	}
	return top, got, func(u *user, p string) (may, must bool, err error) {
		if got[p].isDir() {
			may, err = w.mayListTrash(u, got, p)
			return may, false, err
		}
		if versions[p] == nil && w.unsure {
			return true, false, nil // no tree has had this file
		}
		for _, l := range versions[p] {
			may, err = w.mayReadPast(u, l.before, l.path)
			if may || err != nil {
				break
			}
		}
		return may, may && len(versions[p]) == 1 && w.isUndisturbed(versions[p][0]), err
	}, nil
}

// showsFolder reports whether the trash has a deleted folder as it was.
func showsFolder(trash tree, l *loss) bool {
	return slices.ContainsFunc(trash.paths(), func(p string) bool {
		return withoutVersions(p) == withoutVersions(l.path) && sameFile(trash[p], l.entry())
	})
}

// mayListTrash reports whether a user may learn the names in a folder of the trash. For each name,
// the user must have been able to list the folder at a time when something with that path was lost.
func (w *world) mayListTrash(u *user, trash tree, dir string) (bool, error) {
	for p := range trash {
		if path.Dir(p) != dir {
			continue
		}
		known, may := false, false
		for _, l := range w.losses {
			if !within(l.path, withoutVersions(p)) {
				continue
			}
			mayThen, err := w.mayReadPast(u, l.before, withoutVersions(dir))
			if err != nil {
				return false, err
			}
			known = true
			may = may || mayThen
		}
		if known && !may && !w.unsure {
			return false, nil
		}
	}
	return true, nil
}

// isUndisturbed reports whether a file was deleted from folders that are still as they were, and
// nothing else has happened to it or its name. Its readers must then find it in the trash.
func (w *world) isUndisturbed(l *loss) bool {
	related := func(other *loss) bool {
		return other != l && (other.path == l.path || other.entry().ino == l.entry().ino)
	}
	changed := func(dir string) bool {
		then, now := l.before[dir], w.tree[dir]
		return now == nil || now.ino != then.ino || now.permissions() != then.permissions()
	}
	return l.cause == deletes && l.belongsInTrash() && !w.unsure && w.tree[l.path] == nil &&
		!slices.ContainsFunc(w.losses, related) && !slices.ContainsFunc(above(l.path), changed)
}

func (w *world) judgeRead(u *user, way, mount, top, p string, e *entry, rule pastRule) error {
	may, must, err := rule(u, p)
	onMount := way == "1" || way == "2"
	if err != nil || may && !must || !onMount && e.isDir() {
		return err
	}
	var got outcome
	name := path.Join(top, p)
	switch way {
	case "console":
		got, err = w.download(u, name)
	case "function":
		got, err = w.call(u, "read", name, "")
	default:
		got.ok = u.do(func() error { return canOpen(filepath.Join(mount, name)) }) == nil
	}
	switch {
	case err != nil:
		return err
	case got.ok && !may:
		return faultf("rights: the past is open without the permissions", "%s reads %s, which is %v", u.name, name, e)
	case !got.ok && must:
		return faultf("past: it is closed in spite of the permissions", "%s cannot read %s", u.name, name)
	}
	w.succeed()
	return nil
}

func canOpen(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	return f.Close()
}
