package sandboxinit

import "golang.org/x/sys/unix"

// archContainerCalls are the containerCalls that only this architecture has.
var archContainerCalls = []uint32{
	unix.SYS_INOTIFY_INIT, unix.SYS_SIGNALFD, unix.SYS_MODIFY_LDT, unix.SYS_GET_THREAD_AREA, unix.SYS_SET_THREAD_AREA,
	unix.SYS_URETPROBE,
}
