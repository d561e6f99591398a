package command

import (
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/sysmem"
	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
	"github.com/wakefs/wakefs/triggers/script"
)

// Building a sandbox costs several times as much as running a short script. So one whose program
// has succeeded serves the next program of the same version and owner, if nothing is left in it.
// The init process checks its processes, /tmp and sockets (residue.go), and the connection the
// files of the view (viewserve.go). Any doubt ends the sandbox.

const (
	// maxIdle is how long a sandbox waits for another program.
	maxIdle = 3 * time.Second
	// maxAge is how long it takes any. It lacks the mounts that the machine has got since its start.
	maxAge = 30 * time.Second
	// A warm sandbox has these limits instead, since its imports take seconds. It lingers beyond
	// maxIdle only while the machine has memory to spare.
	maxWarmIdle = 5 * time.Minute
	maxWarmAge  = 10 * time.Minute
	// scrubTimeout is how long a program waits for a scrub, before it gets a new sandbox.
	scrubTimeout = time.Second
)

// A purpose is what a sandbox was built for. The version settles the paths that it declares.
type purpose struct {
	version         string
	owner           uint32
	policy          *Policy
	user, home      string
	execView        bool
	watched         string // Plan.Watched, separated by NUL
	users, groups   string // see Plan
	watchesPrograms bool
	epoch           int // of its Kept
}

// Kept holds the sandboxes that wait for a program. The zero value is empty. It is safe for
// concurrent use.
type Kept struct {
	forever bool // no timeout ends a sandbox; for tests

	mu       sync.Mutex // held while a sandbox ends, so that none is left after Clear
	epoch    int
	asleep   []*sandbox // the oldest first
	warm     map[purpose]*warmQueue
	warmRoom int64    // see roomLocked; 0 until it is needed
	evicted  []string // the versions whose warm sandboxes have ended for lack of memory, oldest first
}

// Clear ends the sandboxes that wait. Those that have a program now end with it.
func (k *Kept) Clear() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.epoch++
	for len(k.asleep) > 0 {
		k.removeLocked(0).discard()
	}
}

func (s *sandbox) discard() {
	_, _ = s.end() // no program needs the result
	s.release()
}

func (k *Kept) removeLocked(i int) *sandbox {
	s := k.asleep[i]
	k.asleep = slices.Delete(k.asleep, i, i+1)
	s.idle.Stop()
	return s
}

// take returns a clean sandbox for a program, or nil. It completes the purpose.
func (k *Kept) take(p *purpose, memory int64) *sandbox {
	k.mu.Lock()
	p.epoch = k.epoch
	var s *sandbox
	for i := len(k.asleep) - 1; i >= 0 && s == nil; i-- {
		if k.asleep[i].purpose == *p {
			s = k.removeLocked(i)
		}
	}
	k.mu.Unlock()

	if s != nil && !s.wake(memory, k.timeout(s.maxAge()), k.timeout(scrubTimeout)) {
		s.discard()
		return nil
	}
	return s
}

func (k *Kept) timeout(d time.Duration) time.Duration {
	if k.forever {
		return time.Hour
	}
	return d
}

// wake reports whether the sandbox is clean, and gives it the limit of its next program.
func (s *sandbox) wake(memory int64, maxAge, timeout time.Duration) bool {
	const tolerance = 16 // the size of /tmp is fixed, and the samples enforce the exact limit
	if max(memory-s.plan.TmpSize, s.plan.TmpSize-memory) > memory/tolerance || time.Since(s.born) > maxAge {
		return false
	}
	if !s.awaitScrub(timeout) || !s.refreshPaths() {
		return false
	}
	// A second scrub notices the libraries that were installed while it waited.
	if s.warm && (s.request() != nil || !s.awaitScrub(timeout)) {
		return false
	}

	if s.cgroup == "" {
		return true
	}
	s.cpu = s.cgroup.cpu()
	return s.cgroup.limitMemory(memory) == nil
}

// awaitScrub reports whether the scrub that was requested has left the sandbox clean.
func (s *sandbox) awaitScrub(timeout time.Duration) bool {
	if !sandboxinit.IsReadable(int(s.socket.Fd()), timeout) {
		return false
	}

	m, _, err := s.receive()
	s.cpu = m.CPU
	return err == nil && m.Clean
}

func (s *sandbox) maxAge() time.Duration {
	if s.warm {
		return maxWarmAge
	}
	return maxAge
}

// put takes over a sandbox whose program has ended.
func (k *Kept) put(s *sandbox) {
	isUsable := s.restorePolicy() && s.request() == nil

	k.mu.Lock()
	defer k.mu.Unlock()
	if !isUsable || s.purpose.epoch != k.epoch {
		s.discard()
		return
	}
	if !k.makeRoomLocked(s) {
		s.discard()
		return
	}

	k.asleep = append(k.asleep, s)
	s.waited = 0
	s.idle = time.AfterFunc(k.timeout(maxIdle), func() { k.review(s, hasSpareMemory()) })
}

// review ends a sandbox that has waited for another maxIdle, unless it may linger.
func (k *Kept) review(s *sandbox, hasRoom bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	i := slices.Index(k.asleep, s)
	if i < 0 {
		return
	}

	s.waited += maxIdle
	if s.warm && hasRoom && s.waited < maxWarmIdle {
		s.idle.Reset(k.timeout(maxIdle))
		return
	}
	if !hasRoom {
		k.noteEvictedLocked(s)
	}
	k.removeLocked(i).discard()
}

func hasSpareMemory() bool {
	total, free := sysmem.ThisMachine().Measure()
	return free > total/4
}

// Shrink ends the sandboxes that linger, for a call that needs their memory.
func (k *Kept) Shrink() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for i := len(k.asleep) - 1; i >= 0; i-- {
		if k.asleep[i].waited > 0 {
			k.noteEvictedLocked(k.asleep[i])
			k.removeLocked(i).discard()
		}
	}
}

// restorePolicy takes back a demotion by the node or by the program, which the next one would
// inherit, and reports whether it could.
func (s *sandbox) restorePolicy() bool {
	ok := true
	eachThread(strconv.Itoa(s.init.Pid), func(tid int) {
		attr, err := unix.SchedGetAttr(tid, 0)
		if err == nil && attr.Policy != s.policy {
			err = unix.SchedSetAttr(tid, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: s.policy, Nice: attr.Nice}, 0)
		}
		ok = ok && err == nil
	})
	return ok
}

// A ColdCause says why a script that asks for a warm start has made its imports anew. It follows
// "because".
type ColdCause string

const (
	coldNetwork ColdCause = "the function uses the network"
	coldScratch ColdCause = "the function has scratch space"
	coldTmp     ColdCause = "the function reads a path below the machine's /tmp"
	coldImports ColdCause = "its imports cannot be forked"
	coldMemory  ColdCause = "the node has too little memory to keep the imports of all warm functions"
)

// whyNotKept returns why the init process could not tell that a program has left nothing, or "".
func whyNotKept(spec *Spec, binds []sandboxinit.Bind) ColdCause {
	switch {
	case spec.Loopback || len(spec.TCP) > 0:
		return coldNetwork
	case spec.Scratch > 0:
		return coldScratch
	case slices.ContainsFunc(binds, func(b sandboxinit.Bind) bool { return script.Within(b.Path, "/tmp") }):
		return coldTmp
	}
	return ""
}
