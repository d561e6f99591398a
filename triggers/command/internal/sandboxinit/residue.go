package sandboxinit

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// A residue is all that a program could leave in a sandbox once its processes have ended, apart
// from the view. The init process takes another job only if this is as it was before the first.
// TestEachCallIsConsidered says why no system call that the filter allows can leave more.
type residue struct {
	tmp tmpState
	// sockets counts those of the network namespace. One can outlive its process in a message, and
	// keep other descriptors and their locks alive.
	sockets int64
	init    inheritance
}

type tmpState struct {
	freeFiles, freeBlocks uint64
	mode, flags           uint32
	xattrs                int
}

// An inheritance is what a program can change in another process of its user, and what that passes
// on to its children.
type inheritance struct {
	limits [unix.RLIMIT_RTTIME + 1]unix.Rlimit
	sched  unix.SchedAttr // without the policy, which the node restores
	cpus   unix.CPUSet
}

// readResidue returns nil if it cannot read a part.
func readResidue() *residue {
	var r residue
	sockstat, err := os.ReadFile("/proc/net/sockstat")
	if err == nil {
		_, err = fmt.Sscanf(string(sockstat), "sockets: used %d", &r.sockets)
	}
	if err != nil || !r.tmp.read() || !r.init.read(0) {
		return nil
	}
	return &r
}

func (t *tmpState) read() bool {
	fd, err := unix.Open("/tmp", unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)

	var fs unix.Statfs_t
	var st unix.Stat_t
	t.xattrs, err = unix.Flistxattr(fd, nil)
	if err != nil || unix.Fstatfs(fd, &fs) != nil || unix.Fstat(fd, &st) != nil {
		return false
	}
	t.freeFiles, t.freeBlocks, t.mode = fs.Ffree, fs.Bfree, st.Mode
	t.flags, _ = unix.IoctlGetUint32(fd, unix.FS_IOC_GETFLAGS) // before Linux 6.0, tmpfs has none
	return true
}

// read reads the settings of a process, or of this thread if pid is 0.
func (h *inheritance) read(pid int) bool {
	for resource := range h.limits {
		if unix.Prlimit(pid, resource, nil, &h.limits[resource]) != nil {
			return false
		}
	}
	sched, err := unix.SchedGetAttr(pid, 0)
	if err != nil {
		return false
	}
	h.sched, h.sched.Policy = *sched, 0
	return unix.SchedGetaffinity(pid, &h.cpus) == nil
}

// scrub empties /tmp, and reports whether nothing of the last job is left. None of its processes
// may run.
func (r *runner) scrub() bool {
	if r.pristine == nil {
		return false
	}
	entries, _ := os.ReadDir("/tmp") // the residue shows what stays
	for _, e := range entries {
		_ = os.RemoveAll("/tmp/" + e.Name())
	}

	now := readResidue()
	if now != nil && r.warm.parent != nil {
		now.sockets -= 2 // the pair between this process and the parent
	}
	return now != nil && *now == *r.pristine && r.warm.isUntouched()
}
