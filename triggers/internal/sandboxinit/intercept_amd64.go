package sandboxinit

import "golang.org/x/sys/unix"

// archChanging lists the older forms of changingCalls that this architecture still has.
var archChanging = map[uint32][]operand{
	unix.SYS_OPEN:    {{noDir, 0, opensFile}},
	unix.SYS_CREAT:   {{noDir, 0, setsContent}},
	unix.SYS_MKDIR:   {{noDir, 0, makesName}},
	unix.SYS_SYMLINK: {{noDir, 1, makesName}},
	unix.SYS_LINK:    {{noDir, 1, makesName}},
	unix.SYS_UNLINK:  {{noDir, 0, removesName}},
	unix.SYS_RMDIR:   {{noDir, 0, removesName}},
	unix.SYS_RENAME:  {{noDir, 0, removesName}, {noDir, 1, setsName}},
}
