package memfs

import (
	iofs "io/fs"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/triggers/internal/result"
	"github.com/wakefs/wakefs/triggers/wake"
)

// CreateResult serves [wake.Context.CreateFrom].
func (t *FS) CreateResult(name string, from []string) (wake.HostFile, error) {
	return t.deriver().Create(name, from)
}

// RestrictResult serves [wake.Context.Inherit].
func (t *FS) RestrictResult(name string, from []string) error {
	return t.deriver().Restrict(name, from)
}

// MoveGuarded serves [wake.Job.Done] and [wake.Job.Failed].
func (t *FS) MoveGuarded(old, name string) error { return t.deriver().Move(old, name) }

// Guard is result.Deriver.Guard.
func (t *FS) Guard(old, name string, move func(old, name string) error) error {
	return t.deriver().Guard(old, name, move)
}

// A Source has the permissions of a file and its directories at one moment.
type Source struct {
	trail  []*node        // from the root down to the file
	inodes []result.Inode // one for each
}

// SourceAt returns the Source of the file at name.
func (t *FS) SourceAt(name string) (Source, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	w := t.newWalker()
	err := w.along(name, true)
	s := Source{trail: w.trail}
	for _, n := range s.trail {
		s.inodes = append(s.inodes, n.inode())
	}
	return s, err
}

// Confine closes the file at name to the users who could not read all sources.
func (t *FS) Confine(name string, sources []Source) error {
	to, err := t.SourceAt(name)
	if err != nil {
		return err
	}

	var chains [][]result.Inode
	for _, from := range sources {
		last := len(from.trail) - 1
		chain := []result.Inode{from.inodes[last]}
		for i, dir := range from.trail[:last] {
			if !slices.Contains(to.trail, dir) {
				chain = append(chain, from.inodes[i])
			}
		}
		chains = append(chains, chain)
	}

	last := len(to.inodes) - 1
	file := &to.inodes[last]
	list, err := t.deriver().Limit(chains, to.inodes[:last]).Apply(file)
	if err != nil || slices.Equal(list, file.List()) {
		return err
	}
	return resultFiles{t}.SetACL(name, list)
}

func (t *FS) deriver() *result.Deriver { return &result.Deriver{Files: resultFiles{t}} }

// resultFiles is an FS as result.Files.
type resultFiles struct{ *FS }

func (f resultFiles) Barriers(source, name string) ([][]result.Inode, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	nodes, err := f.barriers(source, name)
	var inodes []result.Inode
	for _, n := range nodes {
		inodes = append(inodes, n.inode())
	}
	return [][]result.Inode{inodes}, err
}

func (f resultFiles) Inode(name string) (result.Inode, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, err := f.find(name, true)
	if err != nil {
		return result.Inode{}, err
	}
	return n.inode(), nil
}

func (f resultFiles) SetACL(name string, list acl.List) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, err := f.find(name, true)
	if err != nil {
		return err
	}
	n.attr.Mode = n.attr.Mode&^iofs.ModePerm | iofs.FileMode(list.Mode())
	n.acl = list
	if list.Minimal() {
		n.acl = nil
	}
	f.changed(n)
	return nil
}

func (f resultFiles) MakeResultDir(name string) error {
	above, err := f.Inode(path.Dir(name))
	if err != nil {
		return err
	}
	if err := f.Mkdir(name, iofs.FileMode(0o777&^result.DirUmask(&above, true))); err != nil {
		return err
	}
	return f.SetAttr(name, wake.Change{UID: &above.UID, GID: &above.GID})
}

// inode describes a regular file or a directory.
func (n *node) inode() result.Inode {
	a := fs.Attr{Mode: uint32(n.attr.Mode.Perm()), UID: n.attr.UID, GID: n.attr.GID, Nlink: n.attr.Nlink}
	for goes, unix := range map[iofs.FileMode]uint32{
		iofs.ModeDir: fs.ModeDir, iofs.ModeSetuid: fs.ModeSetUID, iofs.ModeSetgid: fs.ModeSetGID,
		iofs.ModeSticky: fs.ModeSticky,
	} {
		if n.attr.Mode&goes != 0 {
			a.Mode |= unix
		}
	}
	return result.Inode{Attr: a, ACL: slices.Clone(n.acl)}
}
