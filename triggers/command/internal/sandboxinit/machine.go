package sandboxinit

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// This file closes the ways to the machine that a read-only mount leaves open: the files of /proc
// that are not about the sandbox, and the sockets and named pipes below a --run-path.

// openProc lists the entries of /proc that programs keep, besides those of their processes.
// Libraries size their pools and caches by them.
var openProc = []string{
	"self", "thread-self", "mounts", "net", "sys", "cpuinfo", "meminfo", "stat", "loadavg", "uptime", "filesystems",
}

// openSettings lists the files that programs have in /proc/sys.
var openSettings = []string{
	"kernel/random/uuid", "kernel/osrelease", "kernel/ostype", "kernel/pid_max", "kernel/threads-max",
	"kernel/ngroups_max", "kernel/cap_last_cap", "vm/overcommit_memory", "vm/max_map_count", "vm/mmap_min_addr",
}

// An empty file and directory that nobody may open, while the root is being built.
const (
	closedFile = newRoot + "/dev/.file"
	closedDir  = newRoot + "/dev/.dir"
)

// emptyLayer is the second layer that an overlay needs. It is a file system of its own, which the
// overlays keep: if a layer's directory is removed, the kernel lists the whole overlay as empty.
const emptyLayer = "/dev/.layer"

// closeMachine runs when all is mounted, and /dev is still writable.
func (b *rootBuilder) closeMachine(p *Plan) {
	b.do("create the masks", func() error {
		return errors.Join(unix.Mknod(closedFile, unix.S_IFREG, 0), os.Mkdir(closedDir, 0))
	})
	b.do("mask /proc", maskProc)
	b.replaceSettings()
	b.do("create "+emptyLayer, func() error { return makeMountPoint(Bind{Path: emptyLayer}) })
	b.mount(emptyLayer, "tmpfs", unix.MS_NOEXEC|unix.MS_RDONLY, "size=4k,mode=555")
	for _, m := range p.Binds {
		if m.Extra && !m.File && !slices.Contains(p.Watched, m.Path) { // FUSE has inodes of its own too
			b.do("close the sockets in "+m.Path, func() error { return closeSockets(newRoot + m.Path) })
		}
	}
	b.do("remove "+emptyLayer, func() error {
		return errors.Join(unix.Unmount(newRoot+emptyLayer, unix.MNT_DETACH), os.Remove(newRoot+emptyLayer))
	})
	b.do("remove the masks", func() error { return errors.Join(os.Remove(closedFile), os.Remove(closedDir)) })
}

// mask covers a directory entry with one that cannot be opened.
func mask(at string, e fs.DirEntry) error {
	with := closedFile
	if e.IsDir() {
		with = closedDir
	}
	return unix.Mount(with, at, "", unix.MS_BIND, "")
}

func maskProc() error {
	entries, err := os.ReadDir(newRoot + "/proc")
	for _, e := range entries {
		_, notProcess := strconv.Atoi(e.Name())
		if notProcess != nil && e.Type() != fs.ModeSymlink && !slices.Contains(openProc, e.Name()) {
			err = errors.Join(err, mask(newRoot+"/proc/"+e.Name(), e))
		}
	}
	return err
}

// replaceSettings covers /proc/sys with a directory that has only openSettings.
func (b *rootBuilder) replaceSettings() {
	var kept []string
	for _, name := range openSettings {
		at := "/proc/sys/" + name
		if unix.Access(newRoot+at, unix.F_OK) == nil {
			b.detach(at, newRoot+at, true, unix.MOUNT_ATTR_RDONLY|unix.MOUNT_ATTR_NODEV|unix.MOUNT_ATTR_NOEXEC)
			kept = append(kept, at)
		}
	}
	b.mount("/proc/sys", "tmpfs", unix.MS_NOEXEC, "size=1m,mode=755")
	for _, at := range kept {
		b.attach(Bind{Path: at, File: true})
	}
	b.mount("/proc/sys", "", remountReadOnly, "")
}

// closeSockets cuts the sockets and named pipes below a directory off from their other ends. An
// overlay does that, also for those that appear later, because it has inodes of its own. It would
// hide the mounts below, though, and not every kernel and file system allows one. Then those that
// exist now are masked.
func closeSockets(dir string) error {
	if mountOverlay(dir, newRoot+emptyLayer) == nil {
		return nil
	}
	return filepath.WalkDir(dir, func(at string, e fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case errors.Is(err, fs.ErrPermission): // it may have a socket that the program can reach by name
			return mask(at, e)
		case err == nil && e.Type()&(fs.ModeSocket|fs.ModeNamedPipe) != 0:
			return mask(at, e)
		}
		return err
	})
}

// mountOverlay covers a directory with an overlay of itself and a lower layer. It lets the node
// remount that between jobs, which this process cannot do without its capabilities.
func mountOverlay(dir, lower string) error {
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return err
	}
	// The list escapes these characters, and the options of the mount give them a meaning.
	if strings.ContainsAny(dir, " \t\n\\:,") || hasMountBelow(string(mounts), dir) {
		return errors.New("it has a mount below it, or an unusual name")
	}
	const flags = unix.MS_RDONLY | unix.MS_NOSUID | unix.MS_NODEV
	if err := unix.Mount("overlay", dir, "overlay", flags, "lowerdir="+dir+":"+lower); err != nil {
		return err
	}

	fd, err := unix.Fspick(unix.AT_FDCWD, dir, unix.FSPICK_CLOEXEC)
	if err != nil { // the sandbox then serves only one job
		return Message{Overlay: true}.send()
	}

	defer unix.Close(fd)
	return Message{Overlay: true}.send(fd)
}

// hasMountBelow searches a list as in proc_pid_mountinfo(5).
func hasMountBelow(mountinfo, dir string) bool {
	const mountPoint = 4
	for line := range strings.Lines(mountinfo) {
		if fields := strings.Split(line, " "); len(fields) > mountPoint && strings.HasPrefix(fields[mountPoint], dir+"/") {
			return true
		}
	}
	return false
}
