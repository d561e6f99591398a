package worker

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/command"
	"github.com/wakefs/wakefs/triggers/internal/confine"
)

// The names of the sandbox layers, as they are reported. Every available layer is used.
const (
	layerNoNewPrivs = "no_new_privs"
	layerLandlock   = "landlock"
	layerRoot       = "empty root"
	layerUID        = "own uid"
	layerCaps       = "no capabilities"
	layerLimits     = "rlimits"
	layerSeccomp    = "seccomp"
	layerUserNS     = "user namespace"
	layerNetNS      = "network namespace"
	layerPIDNS      = "pid namespace"
	layerMountNS    = "mount namespace"
	layerIPCNS      = "ipc namespace"
)

// runtimeMemory is the address space that a worker's Go runtime reserves beyond what the script
// uses, in bytes. An arena is 64 MiB, and a new one is reserved before the old one is full.
const runtimeMemory = 64 << 20

// dropPrivileges drops every privilege that a worker does not need, from the least to the most
// restrictive step, and returns the active layers. It fails without rlimits, no_new_privs or
// seccomp. It runs before any script is received.
func dropPrivileges(env sandboxEnv) ([]string, error) {
	unlock, err := setNoNewPrivs()
	defer unlock()
	if err != nil {
		return nil, fmt.Errorf("no_new_privs: %w", err)
	}

	var layers []string
	use := func(name string, err error) error {
		if err == nil {
			layers = append(layers, name)
		}
		return err
	}
	// This comes first, because Landlock forbids mounting. A compiled function cannot do without it:
	// its filter must admit one execveat and the opening of randomDevice, and cannot see their paths.
	if err := use(layerRoot, emptyRoot(env)); err != nil && env.compiled > 0 {
		return nil, fmt.Errorf("a compiled function needs an empty root directory: %w; %s", err, command.AdviseUser())
	}
	use(layerLandlock, landlock(env))
	use(layerUID, ownUID(env))
	use(layerCaps, confine.DropCapabilities())
	if env.compiled > 0 { // only this thread will be left, so that works in a binary with cgo too
		var none [2]unix.CapUserData
		if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]); err != nil {
			return nil, fmt.Errorf("drop capabilities: %w", err)
		}
	}
	if err := use(layerLimits, limits(env)); err != nil {
		return nil, fmt.Errorf("rlimits: %w", err)
	}
	// Changing credentials has cleared the parent-death signal.
	if err := unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(unix.SIGKILL), 0, 0, 0); err != nil {
		return nil, fmt.Errorf("parent death signal: %w", err)
	}
	// Prevent core dumps and ptrace.
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return nil, fmt.Errorf("not dumpable: %w", err)
	}
	// TSYNC gives all threads the filter, and no_new_privs with it.
	if err := confine.Seccomp(filter(env.compiled > 0), unix.SECCOMP_FILTER_FLAG_TSYNC); err != nil {
		return nil, fmt.Errorf("seccomp: %w", err)
	}
	return append(layers, layerNoNewPrivs, layerSeccomp), nil
}

// setNoNewPrivs sets no_new_privs on every thread on which the goroutine can run until it calls
// unlock. Landlock and seccomp refuse a thread without it.
//
// A binary with cgo can set it only on the calling thread, so the goroutine is locked to that.
// Other binaries avoid the lock, for which the runtime would start another thread.
func setNoNewPrivs() (unlock func(), err error) {
	err = confine.AllThreads(unix.SYS_PRCTL, unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0)
	if err != confine.ErrNoAllThreads {
		return func() {}, err
	}

	runtime.LockOSThread()
	return runtime.UnlockOSThread, unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
}

// sandboxEnv holds the sandbox settings that the node passes in environment variables.
type sandboxEnv struct {
	uid      int   // the user ID to switch to, or 0
	mountNS  bool  // the worker has its own mount namespace
	compiled int64 // the memory budget, in bytes, if it is to become a compiled function
}

// landlock denies every kind of access that the kernel's Landlock can restrict, except that a
// compiled function may read randomDevice.
func landlock(env sandboxEnv) error {
	abi, err := confine.LandlockVersion()
	if err != nil {
		return err
	}
	// Each Landlock ABI version adds access rights, and the kernel rejects a ruleset with an
	// unknown one.
	attr := unix.LandlockRulesetAttr{Handled_access_fs: unix.LANDLOCK_ACCESS_FS_REFER - 1}
	if abi >= 2 {
		attr.Handled_access_fs |= unix.LANDLOCK_ACCESS_FS_REFER
	}
	if abi >= 3 {
		attr.Handled_access_fs |= unix.LANDLOCK_ACCESS_FS_TRUNCATE
	}
	if abi >= 4 {
		attr.Handled_access_net = unix.LANDLOCK_ACCESS_NET_BIND_TCP | unix.LANDLOCK_ACCESS_NET_CONNECT_TCP
	}
	if abi >= 5 {
		attr.Handled_access_fs |= unix.LANDLOCK_ACCESS_FS_IOCTL_DEV
	}
	if abi >= 6 {
		fixed, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, 0, 0, unix.LANDLOCK_CREATE_RULESET_ERRATA)
		if errno != 0 { // the kernel does not report errata
			fixed = 0
		}
		attr.Scoped = scopes(fixed)
	}
	ruleset, err := confine.NewRuleset(&attr)
	if err != nil {
		return err
	}
	defer unix.Close(ruleset)
	if env.compiled > 0 {
		if err := confine.Allow(ruleset, randomDevice, unix.LANDLOCK_ACCESS_FS_READ_FILE); err != nil {
			return err
		}
	}
	return confine.AllThreads(unix.SYS_LANDLOCK_RESTRICT_SELF, uintptr(ruleset), 0, 0, 0)
}

// signalErratum is the bit for Landlock's erratum 2 in the kernel's mask of fixed errata.
const signalErratum = 1 << (2 - 1)

// scopes returns the kinds of IPC that Landlock should confine to the process, given the kernel's
// mask of fixed errata. Early releases of Linux 6.12 to 6.14 lack the fix for erratum 2: threads
// that are restricted one by one can no longer signal each other. Go uses signals to make a system
// call on all threads, and would spin forever. On those kernels only the PID namespace confines
// signals.
func scopes(fixed uintptr) uint64 {
	if fixed&signalErratum == 0 {
		return unix.LANDLOCK_SCOPE_ABSTRACT_UNIX_SOCKET
	}
	return unix.LANDLOCK_SCOPE_ABSTRACT_UNIX_SOCKET | unix.LANDLOCK_SCOPE_SIGNAL
}

// rootFlags are the mount flags of a worker's root directory.
const rootFlags = unix.MS_RDONLY | unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC

// emptyRoot replaces the root directory with an empty, read-only one. It requires a private mount
// namespace. That of a compiled function has randomDevice.
func emptyRoot(env sandboxEnv) error {
	if !env.mountNS {
		return errors.New("no mount namespace")
	}
	if err := unix.Mount("", "/", "", unix.MS_PRIVATE|unix.MS_REC, ""); err != nil {
		return err
	}
	var err error
	for _, dir := range []string{"/proc", "/tmp", "/dev", "/usr"} {
		if env.compiled > 0 {
			err = mountWithRandomDevice(dir)
		} else {
			err = unix.Mount("wakefs", dir, "tmpfs", rootFlags, "size=4k,nr_inodes=2,mode=555")
		}
		if err != nil {
			continue
		}
		if err = unix.Chdir(dir); err != nil {
			return err
		}
		// Stack both roots on one mount point, then detach the old one, which is on top.
		if err = unix.PivotRoot(".", "."); err == nil {
			return unix.Unmount(".", unix.MNT_DETACH)
		}
		// pivot_root fails if the root is an initial ramdisk.
		return unix.Chroot(".")
	}
	return err
}

func ownUID(env sandboxEnv) error {
	if env.uid == 0 {
		return errors.New("not root")
	}
	var err error
	for _, id := range []int{env.uid, nobodyUID} {
		if err = syscall.Setgroups(nil); err != nil {
			return err
		}
		if err = syscall.Setresgid(id, id, id); err != nil {
			continue
		}
		if err = syscall.Setresuid(id, id, id); err == nil {
			return nil
		}
	}
	return err
}

// nobodyUID is a worker's user ID where large IDs are not mapped.
const nobodyUID = 65534

// maxThreads limits the threads of a worker. A script's goroutines share one, and the runtime has a
// few.
const maxThreads = 64

func limits(env sandboxEnv) error {
	set := func(what int, v uint64) error { return setLimit(what, v) }
	err := errors.Join(
		set(unix.RLIMIT_CORE, 0),
		set(unix.RLIMIT_FSIZE, 0),
		set(unix.RLIMIT_NOFILE, 16),
		set(unix.RLIMIT_MEMLOCK, 0),
		set(unix.RLIMIT_MSGQUEUE, 0),
	)
	if env.uid != 0 || env.compiled > 0 {
		// This limit counts all processes of a user, so it requires a dedicated user ID or namespace.
		err = errors.Join(err, set(unix.RLIMIT_NPROC, maxThreads))
	}
	return err
}

func setLimit(what int, v uint64) error {
	lim := unix.Rlimit{Cur: v, Max: v}
	return unix.Prlimit(0, what, &lim, nil)
}

// limitMemory limits what a worker may allocate. The rlimit is coarse, because it counts address
// space, which Go never returns: a new large block must fit next to a slightly smaller one from an
// earlier call. The node watches the resident size. The limit can be lowered but never raised. Each
// interpreted call takes a few KiB of stack, which also counts toward the budget.
func limitMemory(budget int64, used uint64) error {
	return setLimit(unix.RLIMIT_DATA, used+2*uint64(budget)+runtimeMemory)
}

// dataSize returns the address space that RLIMIT_DATA counts, in bytes.
func dataSize() (uint64, error) {
	b, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(b)) {
		var kb uint64
		if n, _ := fmt.Sscanf(line, "VmData: %d kB", &kb); n == 1 {
			return kb << 10, nil
		}
	}
	return 0, errors.New("no VmData in /proc/self/status")
}
