package sandboxinit

import (
	"fmt"
	"math/rand/v2"
	"os"
	"sync/atomic"
)

// Scripts make names unique with $$, but each PID namespace counts from 1. So each sandbox begins
// at another place in the range of process IDs.

// A PIDStart is such a place, in units of 2^-32 of the range.
type PIDStart uint32

// goldenStep is 2^32 divided by the golden ratio. With that step, any n starts in a row are about
// 1/n of the range apart.
const goldenStep = 0x9e3779b9

var (
	firstStart = rand.Uint32() // differs between nodes
	starts     atomic.Uint32
)

// NextPIDStart returns a start that is far from those of the node's recent sandboxes.
func NextPIDStart() PIDStart { return PIDStart(firstStart + starts.Add(goldenStep)) }

// apply sets the counter of this process's PID namespace, through a writable /proc.
func (s PIDStart) apply(proc string) error {
	text, err := os.ReadFile(proc + "/sys/kernel/pid_max")
	if err != nil {
		return err
	}
	var limit uint64
	if _, err := fmt.Sscan(string(text), &limit); err != nil {
		return err
	}

	return os.WriteFile(proc+"/sys/kernel/ns_last_pid", fmt.Append(nil, uint64(s)*limit>>32), 0)
}
