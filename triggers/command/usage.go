package command

import (
	"bytes"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Usage is what the processes of a sandbox use.
type Usage struct {
	CPU time.Duration
	// Memory is the bytes of anonymous and shared pages, page tables and /tmp. Mapped files, such
	// as libraries, do not count.
	Memory int64
	Peak   int64 // the highest value of Memory
	// Starved is the time spent runnable but without a CPU.
	Starved time.Duration
	// Starving reports whether the processes were runnable lately but got almost no CPU time.
	Starving bool

	tasks uint64 // processes and threads
}

// A sandbox is sampled often when it is close to a limit, and otherwise seldom.
const (
	minSampleInterval = 10 * time.Millisecond
	maxSampleInterval = 100 * time.Millisecond
)

// clockTick is the unit of CPU times in /proc.
const clockTick = 10 * time.Millisecond

// sampler measures a sandbox through its own /proc and /dev/shm, which is also its /tmp unless that
// is on a disk.
type sampler struct {
	proc, tmp int
	cgroup    Cgroup
	limits    Limits
	earlier   time.Duration  // the CPU time of the sandbox's earlier programs
	unnamed   *unnamedMemory // nil unless the sandbox is a container

	usage     Usage
	window    time.Time     // start of the period that is checked for starvation
	windowCPU time.Duration // usage.CPU at that time
	buf       [8 << 10]byte
}

// run publishes samples until stop is closed.
func (s *sampler) run(stop <-chan struct{}, publish func(Usage)) {
	s.window = time.Now()
	timer := time.NewTimer(minSampleInterval)
	defer timer.Stop()
	for {
		select {
		case <-stop:
			return
		case <-timer.C:
		}
		s.sample()
		publish(s.usage)
		// Sample again when all CPUs together could reach a limit, each filling 2 MiB in 1 ms.
		untilFull := time.Duration((s.limits.Memory-s.usage.Memory)>>21) * time.Millisecond
		next := min(untilFull, s.limits.CPU-s.usage.CPU) / time.Duration(runtime.NumCPU())
		timer.Reset(min(max(next, minSampleInterval), maxSampleInterval))
	}
}

func (s *sampler) sample() {
	var tmp int64
	if st := (unix.Statfs_t{}); unix.Fstatfs(s.tmp, &st) == nil {
		tmp = int64(st.Blocks-st.Bfree) * st.Bsize
	}
	pids := s.numbered(".")
	var cpu time.Duration
	var tasks uint64
	var anonymous, shared int64
	for _, pid := range pids {
		if stat := s.stat(pid); len(stat) > 17 {
			threads, _ := strconv.ParseUint(stat[17], 10, 64)
			tasks += threads
			for _, ticks := range stat[11:15] { // its own, and those of the children it has waited for
				n, _ := strconv.ParseInt(ticks, 10, 64)
				cpu += time.Duration(n) * clockTick
			}
		}
		if pid != "1" {
			status := s.read(pid + "/status")
			anonymous += kibibytes(status, "RssAnon:", "VmPTE:", "VmSwap:")
			shared += kibibytes(status, "RssShmem:")
		}
	}

	var unnamed int64 // its pages are among the shared ones while they are mapped
	if s.unnamed != nil {
		unnamed = s.measureUnnamed(pids)
	}
	memory := tmp + anonymous + max(shared, unnamed)
	if memory > s.limits.Memory && len(pids) > 2 {
		anonymous, shared = s.exactMemory(pids)
		memory = tmp + anonymous + max(shared, unnamed)
	}
	if s.cgroup != "" {
		cpu = s.cgroup.cpu()
	}
	u := &s.usage
	u.tasks = tasks
	u.CPU, u.Memory, u.Peak = max(u.CPU, cpu-s.earlier), memory, max(u.Peak, memory)
	if period := time.Since(s.window); period >= maxSampleInterval {
		ran := u.CPU - s.windowCPU
		waiting := ran < period/2 && s.runnable(pids)
		u.Starving = waiting && ran < period/10
		if waiting {
			u.Starved += period - ran
		}
		s.window, s.windowCPU = time.Now(), u.CPU
	}
}

// exactMemory counts pages that forked processes share only once. It is slow.
func (s *sampler) exactMemory(pids []string) (anonymous, shared int64) {
	for _, pid := range pids {
		if pid == "1" {
			continue
		}
		text := s.read(pid + "/smaps_rollup")
		own, common := kibibytes(text, "Pss_Anon:", "SwapPss:"), kibibytes(text, "Pss_Shmem:")
		if own+common == 0 { // the node may not read it
			text = s.read(pid + "/status")
			own, common = kibibytes(text, "RssAnon:", "VmSwap:"), kibibytes(text, "RssShmem:")
		}
		anonymous, shared = anonymous+own, shared+common
	}
	return anonymous, shared
}

// runnable reports whether a thread of the processes is running or waiting for a CPU.
func (s *sampler) runnable(pids []string) bool {
	for _, pid := range pids {
		for _, tid := range s.numbered(pid + "/task") {
			if stat := s.stat(pid + "/task/" + tid); len(stat) > 0 && stat[0] == "R" {
				return true
			}
		}
	}
	return false
}

// stat returns the fields of a stat file from the state on.
func (s *sampler) stat(dir string) []string {
	text := s.read(dir + "/stat")
	return strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:])) // the name may have spaces
}

// kibibytes returns the sum of fields that count KiB, in bytes.
func kibibytes(text []byte, names ...string) (sum int64) {
	for _, name := range names {
		sum += field(text, name) << 10
	}
	return sum
}

// read returns the content of a file in /proc, or nothing if its process has ended.
func (s *sampler) read(name string) []byte {
	fd, err := unix.Openat(s.proc, name, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	defer unix.Close(fd)
	n, _ := unix.Read(fd, s.buf[:])
	return s.buf[:max(n, 0)]
}

// numbered returns the process or thread IDs in a directory of /proc.
func (s *sampler) numbered(dir string) (ids []string) {
	fd, err := unix.Openat(s.proc, dir, unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	defer unix.Close(fd)
	for {
		n, _ := unix.ReadDirent(fd, s.buf[:])
		if n <= 0 {
			return ids
		}
		_, _, names := unix.ParseDirent(s.buf[:n], -1, nil)
		for _, name := range names {
			if name[0] >= '0' && name[0] <= '9' {
				ids = append(ids, name)
			}
		}
	}
}

// eachThread calls f with the ID, as the node knows it, of each thread of a process and of its
// descendants. It may miss some that are starting.
func eachThread(pid string, f func(tid int)) {
	tasks, _ := os.ReadDir("/proc/" + pid + "/task") // none if the process has ended
	for _, task := range tasks {
		if tid, err := strconv.Atoi(task.Name()); err == nil {
			f(tid)
		}
		children, _ := os.ReadFile("/proc/" + pid + "/task/" + task.Name() + "/children")
		for child := range strings.FieldsSeq(string(children)) {
			eachThread(child, f)
		}
	}
}
