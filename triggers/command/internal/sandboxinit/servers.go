package sandboxinit

import (
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// This file tells the servers among a container's leftovers from its jobs, by what the kernel
// says. A process that cannot be shown to be a server, or to wait for another process, is a job.
//
// A server has a listening socket, or descends from a process that has one and is not a client. It
// is a job while one of its threads is busy or sleeps, or it has a result open. A parent that only
// waits for servers counts as a server. So do `sleep` and `tail -f` where they keep a container
// alive: the kernel shows nothing that tells those from a job, but what the two programs do is
// known.
//
// The launcher and the helpers of a server with a TCP port are passive: they are not killed, and
// must end once the server has. A Unix socket is not enough for that. LibreOffice and Chromium also
// have one while they convert a file, and then those processes keep the conversion alive.

// A role says what happens to a leftover.
type role int

const (
	job     role = iota // it must end by itself, and the servers stay meanwhile
	server              // it is killed once it is idle
	passive             // it must end by itself, but may wait until the servers are killed
)

// A leftover is a process of a container that has outlived the command.
type leftover struct {
	process
	sockets
	args     []string
	threads  map[string]thread // by their directories in /proc
	result   string            // see openResult
	hasTimer bool              // it may wake up by itself within jobGrace
	children leftovers
}

type leftovers []*leftover

// lookAtLeftovers skips the processes that have ended.
func lookAtLeftovers(view uint64) (left leftovers) {
	for _, dir := range leftoverDirs() {
		p, ok := readProcess(dir + "/stat")
		threads := readThreads(dir)
		if !ok || len(threads) == 0 {
			continue
		}

		args, _ := os.ReadFile(dir + "/cmdline") // without them it is a job
		left = append(left, &leftover{
			process: p, sockets: readSockets(p.id), args: strings.Split(string(args), "\x00"), threads: threads,
			result: openResult(p.id, view), hasTimer: hasNearTimer(dir, threads),
		})
	}

	for _, p := range left {
		p.children = left.childrenOf(p.id)
	}
	return left
}

func leftoverDirs() []string {
	dirs, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	return slices.DeleteFunc(dirs, func(dir string) bool { return dir == "/proc/1" })
}

func (l leftovers) childrenOf(parent int) leftovers {
	return slices.DeleteFunc(slices.Clone(l), func(p *leftover) bool { return p.parent != parent })
}

// isUnchanged reports whether no thread has run since the look. A look takes time, so without this
// check it could miss work that passes from one thread to another.
func (l leftovers) isUnchanged() bool {
	before, now := map[string]thread{}, map[string]thread{}
	for _, p := range l {
		maps.Copy(before, p.threads)
	}
	for _, dir := range leftoverDirs() {
		maps.Copy(now, readThreads(dir))
	}
	return maps.Equal(before, now)
}

// divide returns the servers and the jobs. The remaining processes are passive.
func (l leftovers) divide() (servers, jobs leftovers) {
	roles, helpers := map[*leftover]role{}, l.helpers()
	var visit func(p *leftover, isBelowServer bool)
	visit = func(p *leftover, isBelowServer bool) {
		hasOnlyServers := true
		for _, child := range p.children {
			visit(child, isBelowServer || p.listens)
			hasOnlyServers = hasOnlyServers && roles[child] == server
		}
		roles[p] = p.role(isBelowServer, hasOnlyServers, helpers[p.id])
	}
	for _, p := range l.childrenOf(1) {
		visit(p, false)
	}

	for _, p := range l {
		switch roles[p] {
		case server:
			servers = append(servers, p)
		case job: // also if its parent ended during the look
			jobs = append(jobs, p)
		}
	}
	return servers, jobs
}

// role judges one process. hasOnlyServers is about its children, if it has any.
func (p *leftover) role(isBelowServer, hasOnlyServers, isHelper bool) role {
	switch {
	case p.writesNoFile() && p.isKeepAlive():
		return server
	case p.writesNoFile() && !p.has(readingPipe), p.has(busy), p.has(sleeping), p.has(writing):
		return job
	}

	awaitsProcess := !p.listens && !p.has(awaitingEvent) && !p.has(awaitingLong)
	isWrapper := awaitsProcess && len(p.children) > 0
	isLauncher := !p.has(awaitingEvent) && slices.ContainsFunc(p.children, func(c *leftover) bool { return c.hasPort })
	switch {
	case awaitsProcess && (p.has(readingPipe) || !hasOnlyServers):
		return passive
	case p.isClient && !p.listens && !awaitsProcess:
		return job
	case p.listens || isBelowServer || isWrapper:
		if p.result != "" {
			return job
		}
		return server
	case isLauncher || isHelper:
		return passive
	}
	return job
}

// helpers returns the IDs of the processes that have a TCP port, or a socket pair that one of those
// processes has made. Such a pair ties a detached process to its server.
func (l leftovers) helpers() map[int]bool {
	ids := map[int]bool{}
	for known := -1; known < len(ids); {
		known = len(ids)
		for _, p := range l {
			if p.hasPort || slices.ContainsFunc(p.pairMakers, func(maker int) bool { return ids[maker] }) {
				ids[p.id] = true
			}
		}
	}
	return ids
}

// without returns the processes that are not among others.
func (l leftovers) without(others leftovers) leftovers {
	return slices.DeleteFunc(slices.Clone(l), func(p *leftover) bool { return slices.Contains(others, p) })
}

// mayWakeUp reports whether a timer may soon make any of the processes go on. One timer is enough,
// because the other processes may wait for the one that has it.
func (l leftovers) mayWakeUp() bool {
	return slices.ContainsFunc(l, func(p *leftover) bool { return p.hasTimer && !p.writesNoFile() })
}

func (p *leftover) has(a activity) bool {
	for _, t := range p.threads {
		if t.activity == a {
			return true
		}
	}
	return false
}

// program returns the name by which a process was started. A script has its interpreter's.
func (p *leftover) program() string { return path.Base(p.args[0]) }

// writesNoFile reports whether a process only inherits the results that it has open.
func (p *leftover) writesNoFile() bool { return p.program() == "sleep" || p.program() == "tail" }

// isKeepAlive reports whether a process is a sleep that no process will see end, or a tail that
// follows files and has copied all of them.
func (p *leftover) isKeepAlive() bool {
	if p.program() == "sleep" {
		return p.parent == 1 || slices.Contains(p.args, "infinity")
	}

	endsByItself := slices.ContainsFunc(p.args, func(arg string) bool { return strings.HasPrefix(arg, "--pid") })
	return !endsByItself && !p.has(busy) && !p.has(readingPipe) && !p.has(writing) && !hasUnreadFile(p.id, p.args[1:])
}

// names returns the names of the first few processes.
func (l leftovers) names() (names []string) {
	for _, p := range l[:min(len(l), maxLeftovers)] {
		names = append(names, p.name)
	}
	return names
}

// serversResult returns a result that a listening process has open, or "".
func (l leftovers) serversResult() string {
	const maxText = 1000 // bytes, so that it fits into a message
	for _, p := range l {
		if p.listens && p.result != "" {
			return p.result[max(0, len(p.result)-maxText):]
		}
	}
	return ""
}

func (l leftovers) signal(signal unix.Signal) {
	for _, p := range l {
		_ = unix.Kill(p.id, signal) // it may have ended
	}
}
