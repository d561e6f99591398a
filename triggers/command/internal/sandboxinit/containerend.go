package sandboxinit

import (
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// A container ends with its command, and Docker then kills the other processes in whatever they
// do. Here that must not commit half a result. So the rule is: only idle servers are killed, and
// every other process must end by itself, or the call fails. servers.go tells the two apart.
//
// Servers are killed when no process is left that could be a client. A process that reads their
// output, as in `exec > >(gzip >out)`, then gets the end of its input, and finishes.
//
// The call's budget bounds the time in which a process is busy, and jobGrace the rest.

// minLookInterval is the time between the first looks at the processes. Later looks are rarer.
const minLookInterval = 50 * time.Millisecond

// endContainer is awaitLeftovers for a container. If it returns a job, the call must fail.
func endContainer(c child, view uint64) (killed Leftovers, err error) {
	for pause, waited := leftoverGrace, time.Duration(0); ; pause = max(minLookInterval, waited/10) {
		for end := time.Now().Add(pause); time.Now().Before(end); {
			if alone, err := c.isAlone(leftoverPoll); alone || err != nil {
				return killed, err
			}
		}

		left := lookAtLeftovers(view)
		if len(left) == 0 || slices.ContainsFunc(left, func(p *leftover) bool { return p.has(busy) }) {
			continue
		}

		waited += pause
		servers, jobs := left.divide()
		if waited > jobGrace {
			if len(jobs) == 0 {
				jobs = left
			}
			killed.Jobs, killed.Unfinished = jobs.names(), jobs.serversResult()
			return killed, killAll(c)
		}

		if len(jobs) == 0 && len(servers) > 0 && left.isUnchanged() && killIdle(servers, view) {
			killed.Servers = servers.names()
		}
	}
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
