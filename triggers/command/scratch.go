package command

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
	"github.com/wakefs/wakefs/triggers/script"
)

// A scratch is the directory on a disk that holds the /tmp of one sandbox. Only the node can enter
// it. It is locked while it is in use, so several nodes can share a disk.
type scratch struct {
	dir *os.File
	// container is set if it holds the upper layer of one, and not /tmp.
	container *sandboxinit.Image
}

const scratchPrefix = "wakefs-scratch-"

// ErrScratch is the error of a Process whose /tmp has outgrown Spec.Scratch.
var ErrScratch = errors.New("the program exceeded its scratch space")

// newScratch creates a scratch in a directory.
func newScratch(parent string) (*scratch, error) {
	dir, err := os.MkdirTemp(parent, scratchPrefix)
	if err != nil {
		return nil, err
	}
	s, err := lockScratch(dir)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(os.Mkdir(s.tmp(), 0o700), os.Chmod(s.tmp(), 0o777|fs.ModeSticky)); err != nil {
		return nil, errors.Join(err, s.remove())
	}
	return s, nil
}

func lockScratch(path string) (*scratch, error) {
	dir, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(dir.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	return &scratch{dir: dir}, nil
}

// tmp returns the directory that the program gets.
func (s *scratch) tmp() string { return filepath.Join(s.dir.Name(), "tmp") }

// remove deletes the scratch. Its program must have ended.
func (s *scratch) remove() error {
	defer s.dir.Close()
	if os.RemoveAll(s.dir.Name()) == nil {
		return nil
	}
	// A node that is not root must first open the directories that the program has closed.
	root, err := os.OpenRoot(s.dir.Name())
	if err != nil {
		return err
	}
	defer root.Close()
	_ = fs.WalkDir(root.FS(), ".", func(at string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() {
			_ = root.Chmod(at, 0o700) // RemoveAll reports what stays
		}
		return nil
	})
	return os.RemoveAll(s.dir.Name())
}

// sweepScratch deletes what killed nodes have left in a directory. What stays is tried again at the
// next start.
func sweepScratch(parent string) {
	entries, _ := os.ReadDir(parent) // newScratch reports a directory that cannot be used
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), scratchPrefix) {
			continue
		}
		if s, inUse := lockScratch(filepath.Join(parent, e.Name())); inUse == nil {
			_ = s.remove()
		}
	}
}

// watch measures the scratch until stop is closed, and then once more. It returns ErrScratch as
// soon as that has more than limit bytes. proc is the sandbox's /proc.
func (s *scratch) watch(stop <-chan struct{}, proc int, limit int64) error {
	for pause, stopped := maxSampleInterval, false; !stopped; {
		select {
		case <-stop:
			stopped = true
		case <-time.After(pause):
		}
		began := time.Now()
		m := measurement{left: limit}
		m.addTree(int(s.dir.Fd()), "tmp", 0)
		m.addRemoved(s, proc)
		if m.left < 0 {
			return ErrScratch
		}
		pause = max(maxSampleInterval, 10*time.Since(began))
	}
	return nil
}

const (
	// minFileSize is what an empty file counts for, in bytes. It bounds the number of files.
	minFileSize = 4096
	// maxDepth is how deep a measurement descends. A deeper tree counts as too large.
	maxDepth = 256
)

// A measurement subtracts the files of a scratch from a limit, while its program changes them.
type measurement struct {
	left int64           // bytes
	seen map[uint64]bool // inodes that can be met twice
}

func (m *measurement) add(st *unix.Stat_t) {
	if st.Nlink != 1 && st.Mode&unix.S_IFMT == unix.S_IFREG {
		if m.seen[st.Ino] {
			return
		}
		if m.seen == nil {
			m.seen = map[uint64]bool{}
		}
		m.seen[st.Ino] = true
	}
	m.left -= max(st.Blocks*512, minFileSize)
}

// addTree adds a name in a directory, and all below it. It follows no symbolic link.
func (m *measurement) addTree(parent int, name string, depth int) {
	var st unix.Stat_t
	if m.left < 0 || unix.Fstatat(parent, name, &st, unix.AT_SYMLINK_NOFOLLOW) != nil {
		return
	}
	m.add(&st)
	if st.Mode&unix.S_IFMT != unix.S_IFDIR {
		return
	}
	if depth == maxDepth {
		m.left = math.MinInt32
		return
	}
	fd, err := unix.Openat(parent, name, unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return // it has just been removed, or closed to a node that is not root
	}
	dir := os.NewFile(uintptr(fd), name)
	defer dir.Close()
	for m.left >= 0 && err == nil {
		var names []string
		names, err = dir.Readdirnames(pageSize)
		for _, name := range names {
			m.addTree(fd, name, depth+1)
		}
	}
}

// addRemoved adds the files that are open but have no name, as those of tmpfile(3).
func (m *measurement) addRemoved(space *scratch, proc int) {
	var disk, st unix.Stat_t
	if unix.Fstat(int(space.dir.Fd()), &disk) != nil {
		return
	}
	s := &sampler{proc: proc}
	for _, pid := range s.numbered(".") {
		for _, fd := range s.numbered(pid + "/fd") {
			// A stat of a file in the view could wait for the function's Host.
			n, _ := unix.Readlinkat(proc, pid+"/fd/"+fd, s.buf[:])
			target := string(s.buf[:max(n, 0)])
			if !space.mayHold(target) || unix.Fstatat(proc, pid+"/fd/"+fd, &st, 0) != nil {
				continue
			}
			// An overlay has a device of its own.
			if st.Nlink == 0 && (st.Dev == disk.Dev || space.container != nil) {
				m.add(&st)
			}
		}
	}
}

// mayHold reports whether a file of the sandbox may be in the scratch.
func (s *scratch) mayHold(file string) bool {
	if s.container == nil {
		return strings.HasPrefix(file, "/tmp/")
	}
	isInVolume := slices.ContainsFunc(s.container.Volumes, func(v sandboxinit.Volume) bool { return script.Within(file, v.Path) })
	return filepath.IsAbs(file) && !isInVolume && !script.Within(file, "/dev") && !isMemoryFile(file)
}
