package sandboxinit

import (
	"errors"
	"slices"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/internal/confine"
)

// niceness keeps programs behind the node's own work.
const niceness = 10

// MaxDescriptors limits the open files of each process.
const MaxDescriptors = 1024

// maxContainerDescriptors does so in a container. Docker allows more, but each takes memory of the
// kernel, which only a cgroup counts.
const maxContainerDescriptors = 1 << 16

// ContainerCapabilities are those of a container's root, as in Docker. They count only for what
// belongs to its user namespace.
var ContainerCapabilities = []uintptr{
	unix.CAP_CHOWN, unix.CAP_DAC_OVERRIDE, unix.CAP_FOWNER, unix.CAP_FSETID, unix.CAP_KILL, unix.CAP_SETGID, unix.CAP_SETUID,
	unix.CAP_SETPCAP, unix.CAP_NET_BIND_SERVICE, unix.CAP_NET_RAW, unix.CAP_SYS_CHROOT, unix.CAP_MKNOD, unix.CAP_AUDIT_WRITE,
	unix.CAP_SETFCAP,
}

// SpareThreads is how far the init process may exceed Plan.Tasks. Go's runtime starts a thread at
// any time, and crashes if a program has used up the limit.
const SpareThreads = 16

// withoutSpareThreads calls start, whose new process inherits a limit that lacks SpareThreads.
func withoutSpareThreads(start func() (pid int, err error)) (int, error) {
	var own syscall.Rlimit
	if err := syscall.Getrlimit(unix.RLIMIT_NPROC, &own); err != nil {
		return 0, err
	}

	lower := own.Cur - min(SpareThreads, own.Cur/2)
	if err := syscall.Setrlimit(unix.RLIMIT_NPROC, &syscall.Rlimit{Cur: lower, Max: own.Max}); err != nil {
		return 0, err
	}

	// A program that has started must be waited for, and scrub notices a limit that has stayed low.
	defer syscall.Setrlimit(unix.RLIMIT_NPROC, &own)
	pid, err := start()
	if err == nil { // or it could raise its limit again; this fails only if it has ended
		_ = unix.Prlimit(pid, unix.RLIMIT_NPROC, &unix.Rlimit{Cur: lower, Max: lower}, nil)
	}
	return pid, err
}

// dropPrivileges confines the calling thread, which then starts the program. It reports whether
// the kernel has Landlock.
func dropPrivileges(p *Plan, calls *supervisor) (hasLandlock bool, err error) {
	var s steps
	limits := map[int]uint64{
		unix.RLIMIT_CORE: 0, unix.RLIMIT_MSGQUEUE: 0, unix.RLIMIT_NOFILE: MaxDescriptors,
		unix.RLIMIT_NPROC: p.Tasks + SpareThreads, unix.RLIMIT_RTPRIO: 0,
	}
	if p.Image != nil {
		limits[unix.RLIMIT_NOFILE] = maxContainerDescriptors
		delete(limits, unix.RLIMIT_MSGQUEUE)
	}
	for resource, limit := range limits {
		s.do("set a resource limit", func() error {
			var old syscall.Rlimit
			if err := syscall.Getrlimit(resource, &old); err != nil {
				return err
			}
			limit = min(limit, old.Max)
			return syscall.Setrlimit(resource, &syscall.Rlimit{Cur: limit, Max: limit})
		})
	}
	// With pages of 16 KiB a huge page has 32 MiB, all of which would count toward the budget.
	if unix.Getpagesize() > 4<<10 {
		_ = unix.Prctl(unix.PR_SET_THP_DISABLE, 1, 0, 0, 0) // Linux has it since 3.15
	}
	_ = unix.Setpriority(unix.PRIO_PROCESS, 0, niceness) // fails if the node is nicer already
	if !p.UserNS {
		s.do("change the user", func() error {
			return errors.Join(syscall.Setgroups(nil), syscall.Setresgid(p.UID, p.UID, p.UID),
				syscall.Setresuid(p.UID, p.UID, p.UID))
		})
	}
	s.do("drop capabilities", func() error {
		if p.Image != nil {
			return keepContainerCapabilities()
		}
		return keepCapabilities(0)
	})
	// A change of user has cleared the parent-death signal.
	s.do("set the parent-death signal", func() error {
		return unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(unix.SIGKILL), 0, 0, 0)
	})
	// This keeps the program out of the init process's memory and descriptors.
	s.do("forbid tracing", func() error { return unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) })
	s.do("set no_new_privs", func() error { return unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) })
	s.do("enable Landlock", func() (err error) {
		hasLandlock, err = landlock()
		return err
	})
	s.do("enable seccomp", func() error { return calls.install(p) })
	return hasLandlock, s.err
}

// keepContainerCapabilities bounds what the program can get. The init process also keeps
// CAP_SYS_PTRACE, to look at the processes of all users. The kernel lets no process trace another
// that has more capabilities.
func keepContainerCapabilities() error {
	kept := uint32(1 << unix.CAP_SYS_PTRACE)
	for c := uintptr(0); ; c++ {
		if slices.Contains(ContainerCapabilities, c) {
			kept |= 1 << c
			continue
		}

		switch err := unix.Prctl(unix.PR_CAPBSET_DROP, c, 0, 0, 0); err {
		case nil:
		case unix.EINVAL: // the kernel has no more
			return keepCapabilities(kept)
		default:
			return err
		}
	}
}

// keepCapabilities clears the other capabilities of all threads, and makes none inheritable. In a
// binary with cgo, such as one with the race detector, Go can do so only for the calling thread.
func keepCapabilities(mask uint32) error {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	sets := [2]unix.CapUserData{{Effective: mask, Permitted: mask}}
	err := confine.AllThreads(unix.SYS_CAPSET, uintptr(unsafe.Pointer(&header)), uintptr(unsafe.Pointer(&sets[0])), 0, 0)
	if err != confine.ErrNoAllThreads {
		return err
	}
	return unix.Capset(&header, &sets[0])
}

// landlock adds a second barrier where the kernel has one: no file that is not below the new root,
// and no change of mounts.
func landlock() (enabled bool, err error) {
	abi, err := confine.LandlockVersion()
	if err != nil || abi < 2 { // version 1 forbids moving a file to another directory
		return false, nil
	}
	attr := unix.LandlockRulesetAttr{Handled_access_fs: unix.LANDLOCK_ACCESS_FS_REFER<<1 - 1}
	ruleset, err := confine.NewRuleset(&attr)
	if err != nil {
		return false, err
	}
	defer unix.Close(ruleset)
	if err := confine.Allow(ruleset, "/", attr.Handled_access_fs); err != nil {
		return false, err
	}
	if _, _, errno := unix.Syscall(unix.SYS_LANDLOCK_RESTRICT_SELF, uintptr(ruleset), 0, 0); errno != 0 {
		return false, errno
	}
	return true, nil
}
