package image

import (
	"context"
	"errors"
	"hash/maphash"
	"path"
	"strings"
)

const (
	maxSymlinks  = 40     // in one path, as in Linux
	maxHardLinks = 60_000 // to one file; ext4 allows 65,000

	// maxSteps bounds the time for all layers. Links can make one short name take 80,000 steps.
	maxSteps = 32 * MaxEntries
)

// A node is a name in the tree. It takes 48 bytes.
//
// The names of a directory form a binary tree, in which the bits of a name's hash lead to its node.
// A map for each directory would take several times the memory.
type node struct {
	siblings [2]*node
	children *node
	named    *entry // has the name
	entry    *entry // has all else, and is shared by hard links; nil if the name was removed
	layer    uint32 // the last that wrote the node, or something below it
	length   uint32 // of the path
}

func (n *node) name() string { return n.named.name() }

// list returns the children of a directory in no order, including the removed ones.
func (n *node) list() (children []*node) {
	var visit func(*node)
	visit = func(child *node) {
		if child == nil {
			return
		}
		children = append(children, child)
		visit(child.siblings[0])
		visit(child.siblings[1])
	}
	visit(n.children)
	return children
}

// impliedDir describes a directory that has no entry of its own.
func impliedDir(name string) *entry {
	return &entry{common: &ofRoot, text: name, nameLength: uint16(len(name)), kind: kindDir, mode: 0o755}
}

// A tree is an image's root directory in memory. Paths are resolved here as after chroot, and never
// on the disk, so no link of the image leads to the machine's files.
type tree struct {
	root  *node
	seed  maphash.Seed
	layer uint32

	// What counts towards the limits.
	entries, names, steps int
}

func newTree() *tree { return &tree{root: &node{entry: impliedDir("")}, seed: maphash.MakeSeed()} }

// slot returns the place that has the node of a name, or would have it.
func (t *tree) slot(dir *node, name string) **node {
	slot := &dir.children
	for hash := maphash.String(t.seed, name); *slot != nil && (*slot).name() != name; hash >>= 1 {
		slot = &(*slot).siblings[hash&1]
	}
	return slot
}

func (t *tree) child(dir *node, name string) *node {
	if n := *t.slot(dir, name); n != nil && n.entry != nil {
		return n
	}
	return nil
}

// put gives the name of one entry to another, in place of whatever had that name.
func (t *tree) put(dir *node, named, e *entry) (*node, error) {
	t.names++
	if t.names > MaxEntries {
		return nil, errTooManyEntries
	}

	name := named.name()
	length := dir.length + 1 + uint32(len(name))
	if len(name) > maxName || length > maxPath {
		return nil, pathTooLong(name)
	}

	slot := t.slot(dir, name)
	if *slot == nil {
		*slot = &node{named: named, length: length}
	}
	n := *slot
	n.entry, n.children, n.layer = e, nil, t.layer
	return n, nil
}

func (t *tree) step() error {
	t.steps++
	if t.steps > maxSteps {
		return tooLarge("16 million folders and links in the paths of its files")
	}
	return nil
}

// apply puts a layer on top of the tree.
func (t *tree) apply(ctx context.Context, entries []*entry) error {
	// A manifest may list a layer many times.
	t.entries += len(entries)
	if t.entries > MaxEntries {
		return errTooManyEntries
	}

	t.layer++
	for _, e := range entries {
		if err := ctx.Err(); err != nil {
			return err
		}

		err := t.applyEntry(e)
		if problem, ok := errors.AsType[pathProblem](err); ok {
			return damaged("%.200q %s", e.path(), problem)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// A pathProblem says why an entry cannot be applied.
type pathProblem string

func (p pathProblem) Error() string { return string(p) }

const (
	errNotDir   = pathProblem("leads through something that is not a folder")
	errLoop     = pathProblem("leads through too many symbolic links")
	errNoTarget = pathProblem("is a hard link to a file that the image does not have")
)

func (t *tree) applyEntry(e *entry) error {
	if e.name() == "" {
		t.root.entry = e
		return nil
	}

	dir, err := t.resolve(e.dir, true)
	if e.kind == kindWhiteout && err == errNotDir {
		return nil // this layer has replaced the directory with a file
	} else if err != nil {
		return err
	}

	name, file := e.name(), e
	switch e.kind {
	case kindWhiteout:
		if name == opaqueMarker {
			return t.hide(dir.list()...)
		}
		if n := t.child(dir, name[len(whiteoutPrefix):]); n != nil {
			return t.hide(n)
		}
		return nil
	case kindDir:
		if n := t.child(dir, name); n != nil && n.entry.kind == kindDir {
			n.entry, n.layer = e, t.layer
			return nil
		}
	case kindHardLink:
		if file, err = t.linkTarget(e.target()); err != nil {
			return err
		}
	}
	_, err = t.put(dir, e, file)
	return err
}

// linkTarget returns what has a name now. A later layer that replaces the name leaves the link.
func (t *tree) linkTarget(target string) (*entry, error) {
	dirName, name := path.Split(target)
	dir, err := t.resolve(dirName, false)
	if err != nil {
		return nil, err
	}

	n := t.child(dir, name)
	if n == nil || n.entry.kind == kindDir {
		return nil, errNoTarget
	}
	n.entry.links++
	if n.entry.links > maxHardLinks {
		return nil, tooLarge("60,000 hard links to one file")
	}
	return n.entry, nil
}

// hide removes what the lower layers have put at and below the nodes. What the current layer has
// written stays, whether it comes before the whiteout or after it.
func (t *tree) hide(nodes ...*node) error {
	for _, n := range nodes {
		if err := t.step(); err != nil {
			return err
		}

		if n.layer < t.layer {
			n.entry, n.children = nil, nil
		} else if err := t.hide(n.list()...); err != nil {
			return err
		}
	}
	return nil
}

// resolve returns the directory at a path. To write there, it creates the missing directories,
// also in place of the files of lower layers.
func (t *tree) resolve(dirName string, write bool) (*node, error) {
	trail := append(make([]*node, 0, 16), t.root)
	pending := append(make([]string, 0, 4), dirName) // the rest of the path, and of each link in it
	for links := 0; len(pending) > 0; {
		name, rest, _ := strings.Cut(pending[len(pending)-1], "/")
		pending[len(pending)-1] = rest
		if rest == "" {
			pending = pending[:len(pending)-1]
		}
		if err := t.step(); err != nil {
			return nil, err
		}

		if name == ".." && len(trail) > 1 {
			trail = trail[:len(trail)-1]
		}
		if name == "" || name == "." || name == ".." {
			continue
		}

		dir := trail[len(trail)-1]
		n := t.child(dir, name)
		switch {
		case n != nil && n.entry.kind == kindDir:
		case n != nil && n.entry.kind == kindSymlink:
			links++
			if links > maxSymlinks {
				return nil, errLoop
			}
			if path.IsAbs(n.entry.target()) {
				trail = trail[:1]
			}
			pending = append(pending, n.entry.target())
			continue
		case !write:
			return nil, errNoTarget
		case n != nil && n.layer == t.layer:
			return nil, errNotDir
		default:
			var err error
			implied := impliedDir(name)
			if n, err = t.put(dir, implied, implied); err != nil {
				return nil, err
			}
		}

		if write {
			n.layer = t.layer
		}
		trail = append(trail, n)
	}
	return trail[len(trail)-1], nil
}
