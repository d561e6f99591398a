package command

import (
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/overlay"
	"github.com/wakefs/wakefs/triggers/script"
)

// Scripts and their settings also name files by the paths that these had in the terminal, such as
// /home/ada/archive. Where the file system has nothing for the program at such a path, it is a
// symbolic link into the current folder or the home folder. A mount of wakefs leads to the root.
//
// They name ../etc too, which must not be the sandbox's /etc. So a current folder that is no place
// (volumes.go) lies in aboveDir, under the name that it had in the terminal.

const aboveDir = "/.above"

// shownCurrent returns the path of the current folder in aboveDir, or "" if it has none.
func (t *typed) shownCurrent() string {
	if t == nil || path.Dir(t.CurrentPath) == t.CurrentPath || !path.IsAbs(t.CurrentPath) {
		return ""
	}
	return path.Join(aboveDir, path.Base(t.CurrentPath))
}

// isAbove reports whether findAbove has a name in a directory.
func (v *view) isAbove(dir *node, name string) bool {
	if v.typed.shownCurrent() == "" {
		return false
	}
	return dir.path() == aboveDir || dir == v.root() && ("/"+name == aboveDir || "/"+name == v.typed.CurrentDir)
}

func (v *view) findAbove(dir *node, name string) (*node, error) {
	t := v.typed
	switch p := dir.below(name); p {
	case aboveDir:
		return v.addWay(dir, name), nil
	case t.CurrentDir:
		return v.addLink(dir, name, t.shownCurrent()), nil
	case t.shownCurrent():
		n := v.add(dir, name, v.emptyDir())
		n.standsFor, n.visible, n.inResults = t.CurrentDir, true, t.CurrentDir == overlay.ResultsDir
		return n, v.enter(n)
	}

	if below, inHome := strings.CutPrefix(path.Dir(t.CurrentPath)+"/", t.HomePath+"/"); inHome && t.HomePath != "" {
		if at := path.Join(t.HomeDir, below); t.Has(at, name) {
			return v.addLink(dir, name, path.Join(at, name)), nil
		}
	}
	at := path.Join(path.Dir(t.CurrentPath), name)
	if _, isVolume := t.inWakefs(at); isVolume || leadsToAny(at, t.volumes) {
		return v.addLink(dir, name, at), nil
	}
	if slices.Contains(t.Above, name) {
		return nil, v.abort(errAbove(name, t.CurrentPath))
	}
	return nil, nil
}

// addWay adds a directory that only leads to others.
func (v *view) addWay(dir *node, name string) *node {
	n := v.add(dir, name, v.emptyDir())
	n.missing = true
	return n
}

// lockDirs lead to /tmp. The transaction does the work of a lock between calls.
var lockDirs = []string{"/var/lock", "/run/lock"}

// varTmp leads to /tmp too, unless the terminal had something there that concerns the command.
const varTmp = "/var/tmp"

// An alias is a path of the terminal, and where the program has that directory.
type alias struct{ path, target string }

func (t *typed) aliases() (list []alias) {
	for _, dir := range t.Mounts {
		list = append(list, alias{dir, "/"})
	}
	for _, dir := range lockDirs {
		list = append(list, alias{dir, "/tmp"})
	}
	list = append(list, alias{t.CurrentPath, t.CurrentDir}, alias{t.HomePath, t.HomeDir})

	leadsOn := slices.ContainsFunc(slices.Concat(list, t.volumes), func(a alias) bool { return script.Within(a.path, varTmp) })
	if t.IsRecorded() && !leadsOn && !t.lacksBelow(varTmp) {
		list = append(list, alias{varTmp, "/tmp"})
	}
	return list
}

// findAlias returns a node for a name outside the scope that is, or leads to, such a link, or nil.
func (v *view) findAlias(dir *node, name string) (*node, error) {
	t := v.typed
	p := dir.below(name)
	if t == nil || p != dir.route(name) {
		return nil, nil
	}

	if inside, ok := t.inWakefs(p); ok && inside != p {
		v.usedMount = true
		return v.addLink(dir, name, inside), nil
	}
	folders := t.aliases()
	for _, folder := range folders {
		if p == folder.path {
			return v.addLink(dir, name, folder.target), nil
		}
	}

	// The folder itself may be on the way to something else.
	for _, folder := range folders {
		if dir.path() != folder.path {
			continue
		}
		if folder.target == "/" { // as for a mount at /data, with a folder /data/data
			return v.addLink(dir, name, "/"+name), nil
		}
		lower, err := v.layers.ListLower(folder.target)
		if err != nil {
			return nil, err
		}
		if lower[name] != nil {
			return v.addLink(dir, name, path.Join(folder.target, name)), nil
		}
	}

	isAbove := path.Dir(p) == path.Dir(t.CurrentPath) && dir != v.root() && t.realPath(t.CurrentDir) != t.CurrentDir
	switch {
	case leadsToAny(p, folders) || leadsToAny(p, t.volumes):
		return v.addWay(dir, name), nil
	case t.lacks(p):
		return nil, v.abort(errLacksMachine(p))
	case t.lacksBelow(p):
		return v.addWay(dir, name), nil
	case isAbove && slices.Contains(t.Above, name) && !withinAny(p, t.Without):
		return nil, v.abort(errAbove(name, t.CurrentPath))
	}
	return nil, nil
}

// addLink adds a symbolic link that belongs to the sandbox.
func (v *view) addLink(dir *node, name, target string) *node {
	n := v.add(dir, name, v.emptyDir())
	n.attr.Mode = fs.ModeSymlink | 0o777
	n.mountPoint, n.target = true, target
	return n
}
