package sandboxinit

import (
	"time"

	"golang.org/x/sys/unix"
)

// archTimeouts are the timeouts that only this architecture has.
var archTimeouts = map[int]func(wait) time.Duration{
	unix.SYS_PAUSE: never, unix.SYS_POLL: millisecondsIn(2), unix.SYS_SELECT: pointerIn(4), unix.SYS_EPOLL_WAIT: millisecondsIn(3),
}
