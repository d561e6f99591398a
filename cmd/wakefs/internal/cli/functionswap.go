package cli

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/triggers/script"
)

// A folderSwap replaces a function in a local folder in one step, since a node may deploy whatever
// it finds there. It builds a hidden twin of the function's folder, and exchanges the two.
type folderSwap struct {
	root  *os.Root
	old   []string          // the paths of the function's files, beginning with the script's
	files map[string]string // the new ones, by path
	force bool              // they may replace files that are not in old

	private bool // see funcapi.InstallRequest
}

func (s *folderSwap) dir() string { return path.Dir(s.old[0]) }

// twin returns the path that a file of the folder has in the hidden one.
func (s *folderSwap) twin(name string) string { return hiddenName(s.dir()) + name[len(s.dir()):] }

// stays reports whether a file, such as a test, belongs to neither version.
func (s *folderSwap) stays(name string) bool {
	_, isNew := s.files[name]
	return !isNew && !slices.Contains(s.old, name)
}

// run makes the swap, if verify accepts the outcome.
func (s *folderSwap) run(verify func(iofs.FS) error) error {
	hidden := hiddenName(s.dir())
	err := s.build()
	if err == nil {
		err = verify(s)
	}
	if err == nil {
		err = s.exchange()
	}
	if err != nil {
		return errors.Join(fmt.Errorf("%w; nothing was changed", err), s.root.RemoveAll(hidden))
	}
	if err := iofs.WalkDir(s.root.FS(), hidden, s.rescue); err != nil {
		return fmt.Errorf("the new version is in place, but other files are left in %s; move them back: %w",
			filepath.Join(s.root.Name(), hidden), err)
	}
	return s.root.RemoveAll(hidden)
}

// Open implements fs.FS. It shows the local folder as it will be after the exchange.
func (s *folderSwap) Open(name string) (iofs.File, error) {
	if script.Within(name, s.dir()) {
		name = s.twin(name)
	}
	return s.root.FS().Open(name)
}

// build fills the hidden folder.
func (s *folderSwap) build() error {
	if err := s.root.RemoveAll(hiddenName(s.dir())); err != nil { // left by a killed command
		return err
	}
	if err := iofs.WalkDir(s.root.FS(), s.dir(), s.carry); err != nil {
		return err
	}
	script, err := s.root.Lstat(s.old[0])
	if err != nil {
		return err
	}
	for name, text := range s.files {
		like, perm := script, permOfNew(s.private)
		if info, err := s.root.Lstat(name); err == nil {
			if !s.force && !slices.Contains(s.old, name) {
				return fmt.Errorf("%s is no part of the function; move it away, or pass --force", filepath.Join(s.root.Name(), name))
			}
			like, perm = info, perm&info.Mode() // private values stay private
		}
		if err := writeNew(s.root, s.twin(name), text, perm); err != nil {
			return err
		}
		if err := s.keepOwner(s.twin(name), like); err != nil {
			return err
		}
	}
	return nil
}

// carry gives the hidden folder a folder, or a file that stays.
func (s *folderSwap) carry(name string, e iofs.DirEntry, err error) error {
	if err != nil || !e.IsDir() && !s.stays(name) {
		return err
	}
	info, err := s.root.Lstat(name)
	if err != nil {
		return err
	}
	if info.IsDir() {
		return s.carryFolder(name, info)
	}
	err = s.root.Link(name, s.twin(name))
	own := info.Sys().(*syscall.Stat_t).Uid == uint32(os.Getuid())
	if err == nil || !own || !info.Mode().IsRegular() {
		return err
	}
	text, err := s.root.ReadFile(name) // the file system has no hard links
	if err != nil {
		return err
	}
	return writeNew(s.root, s.twin(name), string(text), info.Mode().Perm())
}

// carryFolder makes a folder's twin, with its owner, mode and ACLs.
func (s *folderSwap) carryFolder(name string, info iofs.FileInfo) error {
	if err := s.root.Mkdir(s.twin(name), 0o700); err != nil {
		return err
	}
	from, err := s.root.Open(name)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := s.root.Open(s.twin(name))
	if err != nil {
		return err
	}
	defer to.Close()
	const maxAttribute = 64 << 10
	value := make([]byte, maxAttribute)
	for _, attribute := range []string{acl.Access, acl.Default} {
		n, err := unix.Fgetxattr(int(from.Fd()), attribute, value)
		if err == nil {
			err = unix.Fsetxattr(int(to.Fd()), attribute, value[:n], 0)
		} else if err == unix.ENODATA { // the twin may have inherited one
			err = unix.Fremovexattr(int(to.Fd()), attribute)
		}
		if err != nil && err != unix.ENODATA && err != unix.EOPNOTSUPP {
			return fmt.Errorf("cannot copy the ACL of %s: %w", from.Name(), err)
		}
	}
	return errors.Join(s.keepOwner(s.twin(name), info), to.Chmod(info.Mode()))
}

// keepOwner gives a new file the owner and group of like, as far as the user may. They decide as
// whom the function runs.
func (s *folderSwap) keepOwner(name string, like iofs.FileInfo) error {
	was := like.Sys().(*syscall.Stat_t)
	if os.Getuid() == 0 {
		return s.root.Lchown(name, int(was.Uid), int(was.Gid))
	}
	if err := s.root.Lchown(name, -1, int(was.Gid)); !errors.Is(err, iofs.ErrPermission) {
		return err
	}
	return nil
}

// exchange swaps the two folders. Where the file system cannot, the function is missing for a
// moment, which loses nothing.
func (s *folderSwap) exchange() error {
	dir, hidden := s.dir(), hiddenName(s.dir())
	parent, err := s.root.Open(path.Dir(dir))
	if err != nil {
		return err
	}
	defer parent.Close()
	fd := int(parent.Fd())
	err = unix.Renameat2(fd, path.Base(hidden), fd, path.Base(dir), unix.RENAME_EXCHANGE)
	if err == nil {
		return nil
	}
	if err != unix.EINVAL && err != unix.ENOSYS {
		return fmt.Errorf("cannot replace the folder %s: %w", filepath.Join(s.root.Name(), dir), err)
	}
	aside := hidden + ".old"
	if err := s.root.Rename(dir, aside); err != nil {
		return err
	}
	if err := s.root.Rename(hidden, dir); err != nil {
		return errors.Join(err, s.root.Rename(aside, dir))
	}
	return s.root.Rename(aside, hidden)
}

// rescue moves a file from the former folder to the new one, in case it was saved after build had
// passed it.
func (s *folderSwap) rescue(former string, e iofs.DirEntry, err error) error {
	name := s.dir() + former[len(hiddenName(s.dir())):]
	if err != nil || e.IsDir() || !s.stays(name) {
		return err
	}
	saved, err := s.root.Lstat(former)
	if err != nil {
		return err
	}
	if now, err := s.root.Lstat(name); err == nil && !now.ModTime().Before(saved.ModTime()) {
		return nil
	}
	return errors.Join(s.root.MkdirAll(path.Dir(name), 0o755), s.root.Rename(former, name))
}
