package worker

import (
	"errors"
	"time"

	"github.com/wakefs/wakefs/fs/sysmem"
)

// A memory budget limits one invocation, not all together, so a few can exhaust a small machine.
// The kernel's OOM killer is a last resort: first the kernel evicts program code, including the
// node's, and rereads it again and again. On a slow disk this thrashing lasts minutes, during which
// the node serves no requests. The monitor therefore kills invocations earlier, the youngest first,
// so that the others can finish. In a container, the limit of its cgroup stands for the machine.

// memory tracks the machine's memory pressure. Its fields are guarded by monitor.mu.
type memory struct {
	reserve  int64                // bytes to keep available for other programs; 0 if unknown
	free     func() (int64, bool) // returns the available bytes
	lastKill time.Time            // when an invocation was last killed

	// See room.go.
	peaks    map[string]int64 // the recent peak of each version's calls, in bytes
	admitted map[*watched]struct{}
	next     *watched // the first of the calls that wait for room
}

// killCooldown is how long a killed worker may take to release its memory.
const killCooldown = 100 * time.Millisecond

func (m *memory) init() {
	machine := sysmem.ThisMachine()
	m.free = func() (int64, bool) {
		total, free := machine.Measure()
		return free, total > 0
	}
	total, _ := machine.Measure()
	m.reserve = min(total/8, 256<<20)
	m.admitted = map[*watched]struct{}{}
}

// Reasons for killing a worker that was within its budget. It counts as a failed attempt only if no
// other large invocation was running.
var (
	errNoMemoryLeft       = errors.New("the machine has no memory left")
	errNoMemoryForAnother = errors.New("the machine has no memory left for one more function")
)

// relieve kills an invocation if memory is low and that would help.
func (m *memory) relieve(active map[*watched]struct{}, now time.Time) {
	var all int64
	var youngest *watched
	large := 0
	for w := range active {
		all += w.memory
		if w.memory < m.reserve/8 {
			continue
		}
		large++
		if youngest == nil || w.started.After(youngest.started) {
			youngest = w
		}
	}
	// Most functions use so little memory that reading /proc/meminfo is not worthwhile.
	if m.reserve == 0 || youngest == nil || all < m.reserve/2 || now.Sub(m.lastKill) < killCooldown {
		return
	}
	if free, ok := m.free(); !ok || free >= m.reserve {
		return
	}
	m.lastKill = now
	if large > 1 {
		youngest.kill(errNoMemoryForAnother)
	} else {
		youngest.kill(errNoMemoryLeft)
	}
}
