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
