package driver

import (
	"errors"
	"fmt"
	"os"
	"path"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/wakefs/wakefs/fs"
)

// Pods run as any user, so all may write to a volume. The directory above it keeps the other users
// of a mount out; a bind mount does not pass through it.
const (
	volumeMode = 0o777
	parentMode = 0o700
)

// volumes finds the volumes in the mount. It goes from descriptor to descriptor and follows no
// symbolic link, so that neither a link nor an unmount during a call can lead it elsewhere.
type volumes struct {
	mount string // the mount point
	dir   string // the parent of the volumes: a clean path from the root of wakefs
}

// checkID returns an error unless id can be a name in a directory. The methods of volumes need a
// checked ID.
func checkID(id string) error {
	special := id == "" || id == "." || id == ".."
	if special || len(id) > fs.MaxName || strings.ContainsAny(id, "/\x00") {
		return invalid("%q cannot name a volume: give the name of one folder, without a slash", id)
	}
	return nil
}

// path returns a volume's path from the root of wakefs.
func (v volumes) path(id string) string { return path.Join(v.dir, id) }

// open opens a volume. It fails with codes.NotFound only if wakefs is mounted and does not have it.
func (v volumes) open(id string) (*os.File, error) { return v.walk(v.path(id), openChild) }

// check returns the error of open.
func (v volumes) check(id string) error {
	dir, err := v.open(id)
	if err != nil {
		return err
	}
	return dir.Close()
}

// create durably makes a volume's directory and those above it, unless they exist.
func (v volumes) create(id string) error {
	parent, err := v.walk(v.dir, func(dir *os.File, name string) (*os.File, error) {
		return makeChild(dir, name, parentMode)
	})
	if err != nil {
		return err
	}
	defer parent.Close()
	dir, err := makeChild(parent, id, volumeMode)
	if err != nil {
		return err
	}
	return errors.Join(dir.Close(), parent.Sync())
}

// remove durably removes a volume, if it exists. Its quota goes with the directory.
func (v volumes) remove(id string) error {
	parent, err := v.walk(v.dir, openChild)
	if status.Code(err) == codes.NotFound {
		return nil
	}
	if err != nil {
		return err
	}
	defer parent.Close()
	root, err := os.OpenRoot(fmt.Sprintf("/proc/self/fd/%d", parent.Fd()))
	if err != nil {
		return err
	}
	defer root.Close()
	if err := root.RemoveAll(id); err != nil {
		return fmt.Errorf("cannot delete the volume %s: %w", v.path(id), err)
	}
	return parent.Sync()
}

// walk opens a directory of wakefs, with one step for each name in its path.
func (v volumes) walk(to string, step func(dir *os.File, name string) (*os.File, error)) (*os.File, error) {
	dir, err := openMount(v.mount)
	if err != nil {
		return nil, status.Errorf(codes.Unavailable,
			"wakefs is not mounted at %s: %v; see the log of `wakefs mount` on this machine", v.mount, err)
	}
	for name := range strings.SplitSeq(strings.TrimPrefix(to, "/"), "/") {
		defer dir.Close()
		if dir, err = step(dir, name); err != nil {
			return nil, err
		}
	}
	return dir, nil
}

// openMount opens the root of a wakefs mount, and nothing else.
func openMount(point string) (*os.File, error) {
	dir, err := os.OpenFile(point, unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, err
	}
	if err := checkRoot(dir); err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	return dir, nil
}

func checkRoot(dir *os.File) error {
	var st unix.Stat_t
	if err := unix.Fstat(int(dir.Fd()), &st); err != nil {
		return err
	}
	mounts, err := mountinfo.GetMounts(mountinfo.FSTypeFilter("fuse.wakefs"))
	if err != nil {
		return err
	}
	for _, m := range mounts {
		if unix.Mkdev(uint32(m.Major), uint32(m.Minor)) == st.Dev && fs.Ino(st.Ino) == fs.RootIno {
			return nil
		}
	}
	return errors.New("the folder is not the root of a wakefs mount")
}

// openChild opens a directory in dir.
func openChild(dir *os.File, name string) (*os.File, error) {
	full := path.Join(dir.Name(), name)
	fd, err := unix.Openat(int(dir.Fd()), name, unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	switch {
	case errors.Is(err, unix.ENOENT):
		return nil, status.Errorf(codes.NotFound, "there is no such volume: %s does not exist", full)
	case errors.Is(err, unix.ENOTDIR):
		return nil, status.Errorf(codes.FailedPrecondition, "%s is a file or a symbolic link; put a folder in its place", full)
	case err != nil:
		return nil, &os.PathError{Op: "open", Path: full, Err: err}
	}
	return os.NewFile(uintptr(fd), full), nil
}

// makeChild is like openChild, but makes a missing directory.
func makeChild(dir *os.File, name string, mode uint32) (*os.File, error) {
	if err := unix.Mkdirat(int(dir.Fd()), name, mode); err != nil && !errors.Is(err, unix.EEXIST) {
		return nil, &os.PathError{Op: "mkdir", Path: path.Join(dir.Name(), name), Err: err}
	}
	return openChild(dir, name)
}
