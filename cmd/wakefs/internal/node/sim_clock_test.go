//go:build sim

package node

import (
	"sync"
	"testing"
	"time"
	"unsafe"

	"github.com/wakefs/wakefs/fs/testkit"
)

// testing/synctest stops its clock while a goroutine waits for a mutex, because the holder might be
// outside the bubble. In a cluster the holder often waits for a frozen disk or a timeout, so the
// clock would never move again. A simulation has its process to itself, so it can tell the runtime
// to count those waits as idle. That takes two of the runtime's tables, and is why these tests need
// -ldflags=-checklinkname=0. Both tables are indexed by the reason for which a goroutine waits.
var (
	//go:linkname waitReasonNames runtime.waitReasonStrings
	waitReasonNames [1]string
	//go:linkname waitReasonIsIdle runtime.isIdleInSynctest
	waitReasonIsIdle [1]bool
)

func init() {
	left := map[string]bool{"sync.Mutex.Lock": true, "sync.RWMutex.RLock": true, "sync.RWMutex.Lock": true}
	const maxReasons = 40 // Go 1.27 has 47, and the mutexes are near 23
	idle := unsafe.Slice(&waitReasonIsIdle[0], maxReasons)
	for i, name := range unsafe.Slice(&waitReasonNames[0], maxReasons) {
		if left[name] {
			idle[i] = true
			delete(left, name)
		}
	}
	if len(left) > 0 {
		panic("this version of Go has other wait reasons; adapt sim_clock_test.go")
	}
}

func TestClockAdvancesDuringMutexWait(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var mu sync.Mutex
		start := time.Now()
		mu.Lock()
		time.AfterFunc(time.Hour, mu.Unlock)
		mu.Lock()
		defer mu.Unlock()
		if got := time.Since(start); got != time.Hour {
			t.Errorf("waited for %v, want an hour", got)
		}
	})
}
