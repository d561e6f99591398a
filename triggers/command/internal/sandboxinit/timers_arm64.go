package sandboxinit

import "time"

// archTimeouts are the timeouts that only this architecture has.
var archTimeouts map[int]func(wait) time.Duration
