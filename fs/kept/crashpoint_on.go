//go:build crashpoints

package kept

import (
	"os"
	"strconv"
	"sync/atomic"
	"syscall"
)

var (
	crashAt, _  = strconv.ParseInt(os.Getenv("CRASH_AT_POINT"), 10, 64) // 0 if it is not set
	crashPoints atomic.Int64
)

// CrashPoint kills the process at the call whose number is in $CRASH_AT_POINT.
func CrashPoint() {
	if crashPoints.Add(1) == crashAt {
		panic(syscall.Kill(os.Getpid(), syscall.SIGKILL))
	}
}
