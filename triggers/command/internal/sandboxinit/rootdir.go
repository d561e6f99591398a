package sandboxinit

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// newRoot is where the init process assembles the sandbox's root directory.
const newRoot = "/tmp"

const remountReadOnly = unix.MS_REMOUNT | unix.MS_BIND | unix.MS_RDONLY | unix.MS_NOEXEC

var devices = []string{"/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom"}

// OwnDirs are the directories that a sandbox has of its own.
var OwnDirs = []string{"/proc", "/tmp", "/dev", "/etc"}

// InOwnDir reports whether path lies in one of OwnDirs.
func InOwnDir(path string) bool {
	return slices.ContainsFunc(OwnDirs, func(dir string) bool { return strings.HasPrefix(path+"/", dir+"/") })
}

// A Bind is a part of the machine that a sandbox has at the same path, read-only.
type Bind struct {
	Path   string
	Link   string // if not empty, Path is a symbolic link to this, as /bin is to usr/bin
	File   bool   // not a directory
	Extra  bool   // it is none of systemPaths
	Target string // if not empty, this is bound instead, and must have no symbolic links
}

// MaxTransfer limits the data of one FUSE request, in bytes.
const MaxTransfer = 1 << 20

// steps runs functions until one fails, and keeps that error.
type steps struct{ err error }

func (s *steps) do(what string, f func() error) {
	if s.err == nil {
		if err := f(); err != nil {
			s.err = fmt.Errorf("%s: %w", what, err)
		}
	}
}

// rootBuilder assembles the root directory.
type rootBuilder struct {
	steps
	trees map[string]int // detached copies of the machine's mounts, by path
}

// newRootBuilder takes the first steps, while the machine's root is in place.
func newRootBuilder() *rootBuilder {
	b := &rootBuilder{trees: map[string]int{}}
	unix.Umask(0o022)
	b.do("make the mounts private", func() error { return unix.Mount("", "/", "", unix.MS_PRIVATE|unix.MS_REC, "") })
	b.do("set the host name", func() error { return unix.Sethostname([]byte(hostName)) })
	// The OOM killer should prefer programs to the node, because a function can be retried.
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0)

	for _, dev := range devices {
		b.detach(dev, dev, true, unix.MOUNT_ATTR_RDONLY|unix.MOUNT_ATTR_NOEXEC)
	}
	return b
}

const hostName = "wakefs"

func hostsText(p *Plan) string { return "127.0.0.1 localhost " + hostName + "\n" + p.Network.Hosts }

// buildRoot replaces the root directory of the init process with that of the sandbox, and returns
// the device of the view. It notes in lacks what the machine does not allow.
func buildRoot(p *Plan, lacks *Message) (view uint64, err error) {
	if p.Image != nil {
		return buildContainer(p, lacks)
	}

	b := newRootBuilder()
	// Copy these first, since newRoot may hide them.
	for _, m := range p.Binds {
		if m.Link == "" {
			b.detach(m.Path, cmp.Or(m.Target, m.Path), m.Target == "", unix.MOUNT_ATTR_RDONLY|unix.MOUNT_ATTR_NODEV)
		}
	}
	if p.Scratch != "" {
		b.detach("/tmp", p.Scratch, true, unix.MOUNT_ATTR_NODEV)
	}
	b.do("mount FUSE", func() error { return mountView(p.ExecView) })
	b.mountProc(p, lacks)
	b.mount("/dev", "tmpfs", unix.MS_NOEXEC, "size=1m,mode=755")
	b.fillDev()
	b.mountTmp(p)
	b.makeWaysInTmp(p)
	b.mount("/etc", "tmpfs", unix.MS_NOEXEC, "size=1m,mode=755")
	for _, m := range p.Binds {
		b.attach(m)
	}
	files := map[string]string{
		"/etc/passwd": fmt.Sprintf("%s:x:%d:%[2]d::%s:/bin/false\n", p.User, p.UID, p.Home) + p.Users,
		"/etc/group":  fmt.Sprintf("%s:x:%d:\n", p.User, p.UID) + p.Groups,
		"/etc/hosts":  hostsText(p),

		PythonGuard + "/sitecustomize.py": pythonGuardSource,
	}
	b.do("create "+PythonGuard, func() error { return os.Mkdir(newRoot+PythonGuard, 0o755) })
	if p.Network.Loopback {
		// There is no DNS, but a failed query shows that a program has looked for another server.
		files["/etc/nsswitch.conf"] = "hosts: files dns\n"
	}
	for name, text := range files {
		if _, shown := b.trees[name]; !shown {
			b.do("write "+name, func() error { return os.WriteFile(newRoot+name, []byte(text), 0o644) })
		}
	}
	b.closeMachine(p)
	if b.err == nil && p.WatchPrograms {
		if err := watchPrograms(); err != nil {
			lacks.Unwatched = err.Error()
		}
	}
	b.mount("/dev", "", remountReadOnly, "")
	b.mount("/etc", "", remountReadOnly, "")
	b.do("change the root directory", func() error { return changeRootWatching(p.Watched) })
	b.do("pass /proc and /dev/shm to the node", func() error {
		tmp, err := unix.Open("/dev/shm", unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer unix.Close(tmp)
		return sendDirs(tmp)
	})
	if b.err != nil {
		return 0, b.err
	}
	return deviceOf("/")
}

func deviceOf(dir string) (uint64, error) {
	var st unix.Stat_t
	err := unix.Stat(dir, &st)
	return st.Dev, err
}

// sendDirs gives the node the sandbox's /proc, and the directory of the files that it has in
// memory.
func sendDirs(memory int) error {
	proc, err := unix.Open("/proc", unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(proc)
	return Message{}.send(proc, memory)
}

// mountProc leaves /proc read-only, so a program cannot undo its oom_score_adj.
func (b *rootBuilder) mountProc(p *Plan, lacks *Message) {
	b.mount("/proc", "proc", unix.MS_NOEXEC, "")
	b.do("choose the process IDs", func() error {
		if err := p.PIDStart.apply(newRoot + "/proc"); err != nil { // not every kernel has the file
			lacks.LowPIDs = err.Error()
		}
		return nil
	})
	if p.Image != nil {
		b.do("open the low ports", openLowPorts)
	}
	b.mount("/proc", "", unix.MS_REMOUNT|unix.MS_RDONLY|unix.MS_NOEXEC, "")
}

func (b *rootBuilder) fillDev() {
	for _, dev := range devices {
		b.attach(Bind{Path: dev, File: true})
	}
	for name, target := range map[string]string{
		"fd": "/proc/self/fd", "stdin": "/proc/self/fd/0", "stdout": "/proc/self/fd/1", "stderr": "/proc/self/fd/2",
	} {
		b.attach(Bind{Path: "/dev/" + name, Link: target})
	}
}

func memoryOptions(p *Plan) string {
	return fmt.Sprintf("size=%d,nr_inodes=%d,mode=1777", p.TmpSize, max(1024, p.TmpSize/4096))
}

// mountTmp mounts /tmp and /dev/shm. They are the same memory, unless there is scratch space.
func (b *rootBuilder) mountTmp(p *Plan) {
	memory := memoryOptions(p)
	if p.Scratch == "" {
		b.mount("/tmp", "tmpfs", 0, memory)
		b.attach(Bind{Path: "/dev/shm", Link: "/tmp"})
		return
	}
	b.do("bind /tmp", func() error { return b.move("/tmp") })
	b.do("create /dev/shm", func() error { return makeMountPoint(Bind{Path: "/dev/shm"}) })
	b.mount("/dev/shm", "tmpfs", 0, memory)
}

// makeWaysInTmp creates the directories of /tmp that lead to binds. They belong to the program, as
// they do in a user namespace, because its home folder or a volume may have its link there too.
func (b *rootBuilder) makeWaysInTmp(p *Plan) {
	for _, m := range p.Binds {
		for dir := path.Dir(m.Path); strings.HasPrefix(dir, "/tmp/") && !p.UserNS; dir = path.Dir(dir) {
			b.do("create "+dir, func() error {
				return errors.Join(os.MkdirAll(newRoot+dir, 0o755), os.Lchown(newRoot+dir, p.UID, p.UID))
			})
		}
	}
}

// detach copies what is mounted at and below from, to be attached at a path. It needs Linux 5.12.
func (b *rootBuilder) detach(at, from string, followsLinks bool, attr uint64) {
	b.do("bind "+at, func() (err error) {
		if b.trees[at], err = copyTree(from, followsLinks); err != nil {
			return err
		}
		return unix.MountSetattr(b.trees[at], "", unix.AT_EMPTY_PATH|unix.AT_RECURSIVE,
			&unix.MountAttr{Attr_set: attr | unix.MOUNT_ATTR_NOSUID})
	})
}

func copyTree(from string, followsLinks bool) (int, error) {
	const flags = unix.OPEN_TREE_CLONE | unix.OPEN_TREE_CLOEXEC | unix.AT_RECURSIVE | unix.AT_EMPTY_PATH
	if followsLinks {
		return unix.OpenTree(unix.AT_FDCWD, from, flags)
	}

	fd, err := unix.Openat2(unix.AT_FDCWD, from, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_SYMLINKS})
	if err != nil {
		return -1, err
	}
	defer unix.Close(fd)
	return unix.OpenTree(fd, "", flags)
}

// attach puts a detached copy, or a symbolic link, into the new root.
func (b *rootBuilder) attach(m Bind) {
	b.do("bind "+m.Path, func() error {
		if InOwnDir(m.Path) { // the view provides the other mount points
			if err := makeMountPoint(m); err != nil {
				return err
			}
		}
		if m.Link != "" {
			return nil
		}
		return b.move(m.Path)
	})
}

// move mounts a detached copy on its mount point in the new root.
func (b *rootBuilder) move(at string) error {
	defer unix.Close(b.trees[at])
	return unix.MoveMount(b.trees[at], "", unix.AT_FDCWD, newRoot+at, unix.MOVE_MOUNT_F_EMPTY_PATH)
}

func makeMountPoint(m Bind) error {
	at := newRoot + m.Path
	switch err := os.MkdirAll(path.Dir(at), 0o755); {
	case err != nil:
		return err
	case m.Link != "":
		return os.Symlink(m.Link, at)
	case m.File:
		return unix.Mknod(at, unix.S_IFREG|0o444, 0)
	}
	return os.Mkdir(at, 0o755)
}

func (b *rootBuilder) mount(at, kind string, flags uintptr, options string) {
	b.do("mount "+cmp.Or(at, kind), func() error {
		return unix.Mount(kind, newRoot+at, kind, flags|unix.MS_NOSUID|unix.MS_NODEV, options)
	})
}

// openFUSE opens the device. The node cannot: that must happen in the user namespace that mounts.
func openFUSE() (int, error) {
	fd, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0)
	return fd, os.NewSyscallError("open /dev/fuse", err)
}

// mountView mounts the view at newRoot.
func mountView(executable bool) error {
	fd, err := openFUSE()
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if executable {
		return mountFUSE(fd, newRoot, 0, Message{})
	}
	return mountFUSE(fd, newRoot, unix.MS_NOEXEC, Message{})
}

// mountFUSE mounts a connection, and passes it to the node with a message.
func mountFUSE(fd int, at string, flags uintptr, m Message) error {
	flags |= unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOATIME
	options := fmt.Sprintf("fd=%d,rootmode=40000,user_id=%d,group_id=%d,allow_other,max_read=%d",
		fd, os.Geteuid(), os.Getegid(), MaxTransfer)
	if err := unix.Mount("wakefs-call", at, "fuse.wakefs-call", flags, options); err != nil {
		return err
	}
	if err := m.send(fd); err != nil {
		return err
	}
	// Until the kernel has asked, the root belongs to a user that a user namespace does not have,
	// and nothing can be created in it.
	return unix.Stat(at, new(unix.Stat_t))
}

// changeRoot makes newRoot the root, and detaches all other mounts. There is no fallback to chroot
// for a machine that runs from its initial ramdisk, where pivot_root fails: that would leave them.
func changeRoot() error {
	if err := unix.Chdir(newRoot); err != nil {
		return err
	}
	if err := unix.PivotRoot(".", "."); err != nil {
		return err
	}
	return errors.Join(unix.Unmount(".", unix.MNT_DETACH), unix.Chdir("/"))
}
