package mount

import (
	"os"
	"slices"
	"strconv"
	"strings"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

// caller is the process behind a request.
type caller struct {
	uid     uint32
	groups  []uint32
	caps    uint64 // effective capabilities
	unknown bool   // not visible in /proc, so it may have other groups and capabilities
}

func callerOf(h *gofuse.InHeader) caller {
	c := caller{uid: h.Uid, groups: []uint32{h.Gid}, unknown: true}
	status, err := threadStatus(h.Pid)
	if err != nil {
		return c
	}
	for line := range strings.Lines(status) {
		switch key, value, _ := strings.Cut(line, ":"); key {
		case "Groups":
			for _, field := range strings.Fields(value) {
				gid, err := strconv.ParseUint(field, 10, 32)
				if err != nil {
					return c
				}
				c.groups = append(c.groups, uint32(gid))
			}
		case "CapEff":
			c.caps, err = strconv.ParseUint(strings.TrimSpace(value), 16, 64)
			c.unknown = err != nil
		}
	}
	return c
}

func threadStatus(thread uint32) (string, error) {
	b, err := os.ReadFile(procPath(thread, "status"))
	return string(b), err
}

// killed reports whether a thread has SIGKILL pending or is already exiting from a signal. Any
// fatal signal makes SIGKILL pending.
func killed(thread uint32) bool {
	status, err := threadStatus(thread)
	if err != nil {
		return exited(thread)
	}
	for line := range strings.Lines(status) {
		name, mask, _ := strings.Cut(line, ":")
		if name != "SigPnd" && name != "ShdPnd" {
			continue
		}
		if pending, err := strconv.ParseUint(strings.TrimSpace(mask), 16, 64); err == nil &&
			pending&(1<<(unix.SIGKILL-1)) != 0 {
			return true
		}
	}
	// By the time the thread closes its files, the signal is no longer pending.
	e, exiting := exitOf(thread)
	if !exiting {
		return exited(thread)
	}
	return e.signal() != 0 || e.signaled && hidesStatus(thread)
}

// exited reports whether a thread is gone. /proc cannot tell, because hidepid hides those of other
// users. 0 is a thread in another PID namespace.
func exited(thread uint32) bool { return thread != 0 && unix.Kill(int(thread), 0) == unix.ESRCH }

// member reports whether the caller belongs to a group. A request carries only the primary group.
// The others are read from /proc, which is safe because the process is waiting for the reply.
func member(h *gofuse.InHeader, gid uint32) bool {
	return h.Gid == gid || slices.Contains(callerOf(h).groups, gid)
}

// withGroups gives a file a new name. If that is refused at the entrance of fs.ScriptDir, it tries
// again with the caller's supplementary groups, which are too slow to read for every request.
func (m *Mount) withGroups(h *gofuse.InHeader, name func(*fs.Cred) (fs.Attr, error)) (fs.Attr, error) {
	caller := m.actor(h)
	a, err := name(caller)
	if fs.KindOf(err) != fs.KindCrossDevice {
		return a, err
	}
	return name(&fs.Cred{UID: h.Uid, GID: h.Gid, Groups: callerOf(h).groups, Process: caller.Process})
}
