package memfs

import (
	"errors"
	"io/fs"
	"path"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

// walk resolves name to its parent directory, its last element and its node, which is nil if it
// does not exist. If follow is set, a symbolic link in the last element is followed. The parent of
// the root is nil.
func (t *FS) walk(name string, follow bool) (dir *node, last string, n *node, err error) {
	w := t.newWalker()
	err = w.along(name, follow)
	switch {
	case err == nil && w.last == "":
		return nil, "", w.end(), nil
	case err == nil:
		return w.trail[len(w.trail)-2], w.last, w.end(), nil
	case errors.Is(err, fs.ErrNotExist) && w.last != "":
		return w.end(), w.last, nil, nil
	}
	return nil, "", nil, err
}

// walker holds the state of one path resolution.
type walker struct {
	trail []*node // the nodes from the root down, excluding followed symbolic links
	last  string  // name of the last node in trail, or of a final element missing from it
	links int
	owner uint32 // of the function
}

func (t *FS) newWalker() walker { return walker{trail: []*node{t.root}, owner: t.o.UID} }

func (w *walker) end() *node { return w.trail[len(w.trail)-1] }

// along resolves a path relative to the end of the trail.
func (w *walker) along(rest string, follow bool) error {
	for rest != "" {
		var name string
		name, rest, _ = strings.Cut(rest, "/")
		switch {
		case name == "" || name == ".":
			continue
		case !w.end().attr.Mode.IsDir():
			return wake.ErrNotDir
		case len(name) > maxName:
			return wake.ErrNameTooLong
		case name == "..":
			w.trail, w.last = w.trail[:max(1, len(w.trail)-1)], ""
			continue
		}
		var err error
		child, isLast := w.end().children[name], strings.Trim(rest, "/") == ""
		w.last = name
		switch {
		case child == nil:
			err = fs.ErrNotExist
		case child.attr.Mode&fs.ModeSymlink != 0 && (!isLast || follow):
			err = w.through(child)
		default:
			w.trail = append(w.trail, child)
		}
		if err != nil {
			if !isLast {
				w.last = ""
			}
			return err
		}
	}
	return nil
}

// through follows a symbolic link, under the same rules as a wakefs node.
func (w *walker) through(link *node) error {
	w.links++
	if w.links > maxLinks {
		return wake.ErrLoop
	}
	foreign := link.attr.UID != 0 && link.attr.UID != w.owner
	if foreign && backtracks(link.target) {
		return fs.ErrPermission
	}
	w.last = ""
	if strings.HasPrefix(link.target, "/") {
		w.trail = w.trail[:1]
	}
	err := w.along(link.target, true)
	if foreign && w.end().attr.UID != link.attr.UID {
		return fs.ErrPermission
	}
	return err
}

// backtracks reports whether a link target enters a directory and leaves it again through "..".
func backtracks(target string) bool {
	entered := false
	for name := range strings.SplitSeq(target, "/") {
		if name == ".." && entered {
			return true
		}
		entered = entered || name != "" && name != "." && name != ".."
	}
	return false
}

// Lchown sets the owner and group of a file without following a symbolic link.
func (t *FS) Lchown(name string, uid, gid uint32) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	n, err := t.find(name, false)
	if err == nil {
		n.attr.UID, n.attr.GID = uid, gid
		t.changed(n)
	}
	return err
}

// Guards returns the attributes of source, followed by those of its parent directories that do not
// contain result. A result of that source is for the users who pass all of them.
func (t *FS) Guards(source, result string) ([]wake.Attr, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	nodes, err := t.barriers(source, result)
	var guards []wake.Attr
	for _, n := range nodes {
		guards = append(guards, n.info(""))
	}
	return guards, err
}

// barriers returns the nodes whose attributes Guards returns.
func (t *FS) barriers(source, result string) ([]*node, error) {
	from, to := t.newWalker(), t.newWalker()
	if err := from.along(source, true); err != nil {
		return nil, err
	}
	if err := to.along(path.Dir(result), true); err != nil && !errors.Is(err, fs.ErrNotExist) {
		to.trail = nil // assume no common directory; writing the result will report the error
	}
	nodes := []*node{from.end()}
	for i, folder := range from.trail[:len(from.trail)-1] {
		if i >= len(to.trail) || to.trail[i] != folder {
			nodes = append(nodes, folder)
		}
	}
	return nodes, nil
}
