package sandboxinit

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// A container ends with its command, and Docker then kills the other processes in whatever they
// do. Here that must not commit half a result. So the rule is: only idle servers are killed, and
// every other process must end by itself, or the call fails. servers.go tells the two apart.
//
// Servers are killed together, when no process is left that could be a client. A process that reads
// their output, as in `exec > >(gzip >out)`, then gets the end of its input, and finishes.
//
// No look at one moment shows that a server is idle. A program between two rows of its result has
// the same sockets and files as a server with a log. So a server that has appended to a result is
// never idle, and the other servers only if
//
//  1. no process has a timer within jobGrace, so none can go on or wake another (timers.go), or
//  2. their timers have run for jobGrace, and nothing was written to a result (progress.go).
//
// Servers that do write are at work, and that time counts as a job's. The call's budget bounds the
// time in which a process is busy, and jobGrace the time in which jobs wait.

// minLookInterval is the time between the first looks at the processes. Later looks are rarer.
const minLookInterval = 50 * time.Millisecond

// endContainer is awaitLeftovers for a container. If it returns a job, the call must fail.
func endContainer(c child, view uint64) (killed Leftovers, err error) {
	var clock endClock
	for pause := leftoverGrace; ; pause = clock.nextPause() {
		for end := time.Now().Add(pause); time.Now().Before(end); {
			if alone, err := c.isAlone(leftoverPoll); alone || err != nil {
				return killed, err
			}
		}

		left := lookAtLeftovers(view)
		if len(left) == 0 || slices.ContainsFunc(left, func(p *leftover) bool { return p.has(busy) }) {
			continue
		}

		servers, jobs := left.divide()
		begun, err := servers.appendedResult(view)
		if err != nil {
			return killed, err
		}

		areIdle := len(jobs) == 0 && len(servers) > 0 && begun == ""
		if areIdle && left.mayWakeUp() {
			now, err := readProgress(left.without(servers), view)
			if err != nil {
				return killed, err
			}
			areIdle = clock.watch(now, pause)
		} else {
			clock.waited += pause
		}

		if clock.waited > jobGrace {
			if len(jobs) == 0 {
				jobs = left
			}
			killed.Jobs, killed.Unfinished = jobs.names(), cmp.Or(jobs.serversResult(), begun)
			return killed, killAll(c)
		}

		if areIdle && left.isUnchanged() && killIdle(servers, view) {
			killed.Servers, killed.Watched = servers.names(), clock.quiet
		}
	}
}

// An endClock divides the time since the command's end in which no process was busy.
type endClock struct {
	waited   time.Duration // for jobs
	quiet    time.Duration // for servers with timers, since the last progress
	progress progress
}

// watch adds a pause in which only servers were left, and reports whether those are idle.
func (c *endClock) watch(now progress, pause time.Duration) (areIdle bool) {
	switch {
	case !now.equal(c.progress): // less than their sum, so that one late line of a log fails no call
		c.waited += max(c.quiet, pause)
		c.quiet, c.progress = 0, now
	case c.quiet > jobGrace: // they ran during each look that would have killed them
		c.waited += pause
	default:
		c.quiet += pause
	}
	return c.quiet > jobGrace
}

// nextPause grows, because the call pays for the CPU time of each look.
func (c *endClock) nextPause() time.Duration {
	quietLeft := jobGrace - c.quiet
	return max(minLookInterval, c.waited/10, min(c.quiet/4, quietLeft))
}

// appendedResult returns a file that one of the servers has opened for appending, or "". Their
// standard output and error do not count, and the node leaves out the files that are named as logs.
func (l leftovers) appendedResult(view uint64) (string, error) {
	var q AppendQuery
	for _, p := range l {
		q.Logs = append(q.Logs, outputsAmong(openFiles(p.id), view)...)
	}
	slices.Sort(q.Logs)

	const perQuery = 500 // so that it fits into a message
	q.Logs = slices.Compact(q.Logs)
	q.Logs = q.Logs[:min(len(q.Logs), perQuery)]
	for some := range slices.Chunk(l, perQuery) {
		q.Servers = q.Servers[:0]
		for _, p := range some {
			if !p.writesNoFile() {
				q.Servers = append(q.Servers, p.id)
			}
		}

		response, err := Message{AsksAppends: &q}.ask()
		if file := strings.TrimSuffix(response, "\n"); file != "" || err != nil {
			return file, err
		}
	}
	return "", nil
}

// killIdle kills servers, unless one has opened a result since the last look.
func killIdle(servers leftovers, view uint64) bool {
	servers.signal(unix.SIGSTOP) // also so that no wrapper sees its server end
	for _, p := range servers {
		if !p.writesNoFile() && openResult(p.id, view) != "" {
			servers.signal(unix.SIGCONT)
			return false
		}
	}

	servers.signal(unix.SIGKILL)
	return true
}

func killAll(c child) (err error) {
	for alone := false; !alone && err == nil; {
		signalAll(unix.SIGKILL)
		alone, err = c.isAlone(leftoverPoll)
	}
	return err
}
