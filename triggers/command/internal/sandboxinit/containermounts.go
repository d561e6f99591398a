package sandboxinit

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// A container's /proc, /sys and /dev are those of Docker's default specification, which is in
// daemon/pkg/oci/defaults.go of moby. docs/IMAGES.md has the reason for each deviation.

// maskedPaths appear empty. They are Docker's, and the kernel's command line, which may have
// secrets.
var maskedPaths = []string{
	"/proc/acpi", "/proc/asound", "/proc/interrupts", "/proc/kcore", "/proc/keys", "/proc/latency_stats", "/proc/sched_debug",
	"/proc/scsi", "/proc/timer_list", "/proc/timer_stats", "/sys/devices/virtual/powercap", "/sys/firmware",
	cpuDir + "/cpu[0-9]*/thermal_throttle", "/proc/cmdline",
}

// cpuDir is the part of /sys by which libraries size their pools.
const cpuDir = "/sys/devices/system/cpu"

const terminalDevice = "/dev/tty"

// detachContainersOwn copies what only a container has of the machine.
func (b *rootBuilder) detachContainersOwn() {
	for _, at := range []string{cpuDir, terminalDevice} {
		if unix.Access(at, unix.F_OK) == nil {
			b.detach(at, at, true, unix.MOUNT_ATTR_RDONLY|unix.MOUNT_ATTR_NOEXEC)
		}
	}
	b.do("leave the node's terminal", leaveTerminal)
}

// leaveTerminal keeps /dev/tty from leading to the terminal in which the node was started. A new
// session would do so too, but the scheduler may give that the same share as the whole node.
func leaveTerminal() error {
	fd, err := unix.Open(terminalDevice, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil { // there is none, or the container cannot open it either
		return nil
	}
	defer unix.Close(fd)
	return unix.IoctlSetInt(fd, unix.TIOCNOTTY, 0)
}

// openLowPorts lets every user listen on every port, through a writable /proc.
func openLowPorts() error {
	return os.WriteFile(newRoot+"/proc/sys/net/ipv4/ip_unprivileged_port_start", []byte("0"), 0)
}

// mountSys falls back on cpuDir if the machine's own /sys is masked, as in a container. The kernel
// then refuses a new one.
func (b *rootBuilder) mountSys() {
	const flags = unix.MS_RDONLY | unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
	cpus, hasCPUs := b.trees[cpuDir]
	switch {
	case b.err != nil:
	case unix.Mount("sysfs", newRoot+"/sys", "sysfs", flags, "") != nil && hasCPUs:
		b.attach(Bind{Path: cpuDir})
	case hasCPUs:
		unix.Close(cpus)
	}
}

// mountContainerDev needs detached mounts of /dev and /dev/shm.
func (b *rootBuilder) mountContainerDev(i *Image) {
	b.do("bind /dev", func() error { return b.move("/dev") })
	b.do("bind /dev/shm", func() error { return b.move("/dev/shm") })
	b.fillDev()
	if _, ok := b.trees[terminalDevice]; ok {
		b.attach(Bind{Path: terminalDevice, File: true})
	}
	b.attach(Bind{Path: "/dev/ptmx", Link: "pts/ptmx"})
	b.attach(Bind{Path: "/dev/core", Link: "/proc/kcore"})

	b.makeDirs(newRoot+"/dev/pts", newRoot+"/dev/mqueue")
	b.do("mount /dev/mqueue", func() error {
		err := unix.Mount("mqueue", newRoot+"/dev/mqueue", "mqueue", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, "")
		if err == unix.ENODEV { // the kernel has no such queues
			return nil
		}
		return err
	})

	options := "newinstance,ptmxmode=0666,mode=0620,max=256" // all containers share 3,072
	if i.HasUsers {
		options += ",gid=5"
	}
	b.do("mount /dev/pts", func() error {
		return unix.Mount("devpts", newRoot+"/dev/pts", "devpts", unix.MS_NOSUID|unix.MS_NOEXEC, options)
	})
}

func (b *rootBuilder) maskPaths() {
	for _, pattern := range maskedPaths {
		found, _ := filepath.Glob(path.Join(newRoot, pattern)) // the patterns are valid
		for _, at := range found {
			b.do("mask "+at[len(newRoot):], func() error { return showEmpty(at) })
		}
	}
}

func showEmpty(at string) error {
	err := unix.Mount(newRoot+os.DevNull, at, "", unix.MS_BIND, "")
	if err == unix.ENOTDIR {
		return unix.Mount("tmpfs", at, "tmpfs", unix.MS_RDONLY|unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, "size=4k,mode=755")
	}
	return err
}

// sendIPCLists gives the node the lists of the container's System V objects, whose memory belongs
// to no process. Each shows the namespace of the process that has opened it.
func sendIPCLists() error {
	var lists []int
	defer func() { CloseAll(lists) }()
	for _, name := range []string{"shm", "msg", "sem"} {
		fd, err := unix.Open("/proc/sysvipc/"+name, unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if errors.Is(err, fs.ErrNotExist) { // the kernel has no such objects
			continue
		}
		if err != nil {
			return err
		}
		lists = append(lists, fd)
	}
	return Message{IPCLists: true}.send(lists...)
}
