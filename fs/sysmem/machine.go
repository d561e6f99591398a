// Package sysmem tells how much memory the machine and the cgroups of a process allow, and keeps
// the garbage of a process within a limit.
package sysmem

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// A Machine is the memory that a process shares with its children. It is safe for concurrent use.
type Machine struct {
	root    string // of the file system
	cgroups []cgroup
	// wholeHost says that /proc/meminfo is the kernel's own. In an LXC container, lxcfs replaces it
	// with the container's share, while the statistics of ZFS stay those of the host.
	wholeHost bool
}

// A cgroup is the directory of the process's memory cgroup, or of one above it.
type cgroup struct {
	dir     string
	version *cgroupVersion
}

// A cgroupVersion names the files with a cgroup's limits, and the rows of memory.stat with what the
// kernel cannot reclaim. The usage that a cgroup reports includes the page cache, and so is always
// near the limit.
type cgroupVersion struct {
	limits []string
	held   []string
}

var (
	version1 = cgroupVersion{[]string{"memory.limit_in_bytes"}, []string{"total_rss", "total_shmem"}}
	version2 = cgroupVersion{
		[]string{"memory.max", "memory.high"}, // above the second, the kernel throttles
		[]string{"anon", "shmem", "kernel_stack", "pagetables", "sock", "slab_unreclaimable"},
	}
)

// ThisMachine returns the Machine of this process.
func ThisMachine() *Machine { return machineAt("/") }

func machineAt(root string) *Machine {
	var st unix.Statfs_t
	err := unix.Statfs(filepath.Join(root, "proc/meminfo"), &st)
	m := &Machine{root: root, wholeHost: err == nil && st.Type == unix.PROC_SUPER_MAGIC}

	mounts := m.read("proc/self/mountinfo")
	for line := range strings.Lines(m.read("proc/self/cgroup")) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3) // hierarchy, controllers, path
		switch {
		case len(fields) < 3:
		case fields[1] == "":
			m.addCgroups(mounts, fields[2], &version2)
		case slices.Contains(strings.Split(fields[1], ","), "memory"):
			m.addCgroups(mounts, fields[2], &version1)
		}
	}
	return m
}

// addCgroups adds the cgroup with a path, and those above it that are mounted.
func (m *Machine) addCgroups(mounts, path string, version *cgroupVersion) {
	for line := range strings.Lines(mounts) {
		before, after, _ := strings.Cut(line, " - ") // see proc_pid_mountinfo(5)
		mount, kind := strings.Fields(before), strings.Fields(after)
		if len(mount) < 5 || len(kind) < 3 {
			continue
		}

		isVersion1 := kind[0] == "cgroup" && slices.Contains(strings.Split(kind[2], ","), "memory")
		matches := version == &version1 && isVersion1 || version == &version2 && kind[0] == "cgroup2"
		below, err := filepath.Rel(mount[3], path)
		if !matches || err != nil || !filepath.IsLocal(below) {
			continue
		}

		for ; below != "."; below = filepath.Dir(below) {
			m.cgroups = append(m.cgroups, cgroup{filepath.Join(mount[4], below), version})
		}
		m.cgroups = append(m.cgroups, cgroup{mount[4], version})
		return
	}
}

// read returns the text of a file. One that is missing or hidden sets no limit, and reads as empty.
func (m *Machine) read(path ...string) string {
	text, err := os.ReadFile(filepath.Join(m.root, filepath.Join(path...)))
	if err != nil {
		return ""
	}
	return string(text)
}

// Measure returns the least of the RAM and the cgroups' limits, and how much can be allocated now,
// in bytes. Free swap counts as available, but only within those limits. Both are 0 if unknown.
func (m *Machine) Measure() (total, available int64) {
	total, available = m.ram()
	ram := total
	for _, g := range m.cgroups {
		for _, file := range g.version.limits {
			limit, err := strconv.ParseInt(strings.TrimSpace(m.read(g.dir, file)), 10, 64)
			if err != nil || limit > ram { // "max", or a huge number
				continue
			}
			total = min(total, limit)
			available = min(available, max(0, limit-m.held(g)))
		}
	}
	return total, available
}

// untouchedData is about how much of the data segment is mapped but never resident, in bytes.
const untouchedData = 24 << 20

// ProcessLimit returns the most that this process can ever hold, in bytes: the total of its
// Machine, or a lower limit of its data segment (ulimit -d). It is 0 if unknown.
func ProcessLimit() int64 {
	total, _ := ThisMachine().Measure()
	var data syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_DATA, &data); err == nil && data.Cur < uint64(total) {
		return max(int64(data.Cur)-untouchedData, 1)
	}
	return total
}

func (m *Machine) ram() (total, available int64) {
	proc, err := procfs.NewFS(filepath.Join(m.root, "proc"))
	if err != nil {
		return 0, 0
	}
	info, err := proc.Meminfo()
	if err != nil {
		return 0, 0
	}

	size := func(bytes *uint64) int64 {
		if bytes == nil { // the kernel does not report this field
			return 0
		}
		return int64(*bytes)
	}
	return size(info.MemTotalBytes), size(info.MemAvailableBytes) + size(info.SwapFreeBytes) + m.zfsCache()
}

// zfsCache returns the bytes that ZFS gives back when memory is short. MemAvailable lacks them.
func (m *Machine) zfsCache() int64 {
	if !m.wholeHost {
		return 0
	}

	rows := make(map[string]int64)
	for line := range strings.Lines(m.read("proc/spl/kstat/zfs/arcstats")) {
		fields := strings.Fields(line) // name, type, value
		if len(fields) != 3 {
			continue
		}
		if bytes, err := strconv.ParseInt(fields[2], 10, 64); err == nil {
			rows[fields[0]] = bytes
		}
	}
	return max(0, rows["size"]-rows["c_min"])
}

// held returns the bytes that the kernel cannot reclaim from a cgroup.
func (m *Machine) held(g cgroup) (sum int64) {
	for line := range strings.Lines(m.read(g.dir, "memory.stat")) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if bytes, err := strconv.ParseInt(value, 10, 64); err == nil && slices.Contains(g.version.held, name) {
			sum += bytes
		}
	}
	return sum
}
