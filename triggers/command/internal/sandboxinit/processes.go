package sandboxinit

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// A process is what /proc says about a process or a thread.
type process struct {
	id, parent, session int
	name, state         string
	started             uint64 // in clock ticks since the boot
	stack               uint64 // its address, which the kernel chooses anew for each execve(2)
}

func (p process) key() processKey { return processKey{p.id, p.started} }

// readProcess parses a file as in proc_pid_stat(5). A name may have any character.
func readProcess(file string) (p process, ok bool) {
	data, err := os.ReadFile(file)
	stat := string(data)
	begin, end := strings.IndexByte(stat, '('), strings.LastIndexByte(stat, ')')
	if err != nil || begin < 0 || end < begin {
		return p, false
	}

	const state, parent, session, started, stack = 0, 1, 3, 19, 25
	fields := strings.Fields(stat[end+1:])
	if len(fields) <= stack {
		return p, false
	}

	p.name, p.state = stat[begin+1:end], fields[state]
	numbers := strings.Join([]string{stat[:begin], fields[parent], fields[session], fields[started], fields[stack]}, " ")
	_, err = fmt.Sscan(numbers, &p.id, &p.parent, &p.session, &p.started, &p.stack)
	return p, err == nil
}

// processOf returns the ID of a thread's process, or 0 if that has ended.
func processOf(thread int) int {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", thread))
	_, rest, _ := strings.Cut(string(status), "\nTgid:\t")
	line, _, _ := strings.Cut(rest, "\n")
	id, _ := strconv.Atoi(line)
	return id
}

// signalAll signals the rest of this PID namespace, if any of it is left.
func signalAll(signal unix.Signal) { _ = unix.Kill(-1, signal) }
