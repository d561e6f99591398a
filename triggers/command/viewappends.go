package command

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/wake"
)

func (v *view) onlyAppends(n *node, flags uint32) bool {
	isAppend := flags&(unix.O_ACCMODE|unix.O_APPEND) == unix.O_WRONLY|unix.O_APPEND
	return isAppend && !n.created && v.call.Host.Appends(n.path())
}

// takeTurnIfLocked precedes each write. A process that appends under a lock relies on the size that
// it has seen, so its call must not share the file. The first write after each open decides.
func (v *view) takeTurnIfLocked(n *node, pid uint32) error {
	isShared := n.newAppender && n.flag&wake.OpenRead == 0 && n.path() != ""
	n.newAppender = false
	if !isShared || !v.mayHoldLock(pid) {
		return nil
	}
	return v.reopen(n, readWrite)
}

// mayHoldLock reports whether a process of the sandbox has a lock on any file, or that cannot be
// told. The kernel keeps locks to itself, and shows them as in proc_pid_fdinfo(5).
func (p *Process) mayHoldLock(pid uint32) bool {
	<-p.hasDirs
	if p.dirs == nil {
		return true
	}

	dir := fmt.Sprintf("/proc/self/fd/%d/%d/fdinfo/", p.dirs[0], pid)
	descriptors, err := os.ReadDir(dir)
	for _, fd := range descriptors {
		info, err := os.ReadFile(dir + fd.Name())
		isUnknown := err != nil && !errors.Is(err, fs.ErrNotExist)
		if isUnknown || bytes.Contains(info, []byte("\nlock:")) {
			return true
		}
	}
	return err != nil
}
