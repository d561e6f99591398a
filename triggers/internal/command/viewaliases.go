package command

import (
	"io/fs"
	"path"
	"strings"
)

// Scripts and their settings also name files by the paths that these had in the terminal, such as
// /home/ada/archive or ../archive. Where the file system has nothing for the program at such a
// path, it is a symbolic link into the current folder or the home folder.

// findAlias returns a node for a name outside the scope that is, or leads to, such a link, or nil.
func (v *view) findAlias(dir *node, name string) (*node, error) {
	t := v.typed
	if t == nil || t.recordFile == "" || dir.path() == "" {
		return nil, nil
	}

	p := dir.below(name)
	folders := [][2]string{{t.CurrentPath, t.current}, {t.HomePath, t.home}}
	for _, folder := range folders {
		if p == folder[0] {
			return v.addLink(dir, name, folder[1]), nil
		}
	}

	// The folder itself may be on the way to something else. And the root is above the current one.
	if below, ok := strings.CutPrefix(path.Dir(t.CurrentPath)+"/", t.HomePath+"/"); ok && t.HomePath != "" {
		folders = append(folders, [2]string{"/", path.Join(t.home, below)})
	}
	for _, folder := range folders {
		if dir.path() != folder[0] {
			continue
		}
		lower, err := v.lowerLayer(folder[1])
		if err != nil {
			return nil, err
		}
		if lower[name] != nil {
			return v.addLink(dir, name, path.Join(folder[1], name)), nil
		}
	}

	if strings.HasPrefix(t.CurrentPath, p+"/") || strings.HasPrefix(t.HomePath, p+"/") {
		n := v.add(dir, name, v.emptyDir())
		n.missing = true
		return n, nil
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
