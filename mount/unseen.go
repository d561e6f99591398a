package mount

// A mount learns from /proc that a writer was killed; see unfinished.go. In a container it may not
// see the writers on the host, and then takes what they leave for whole files.

const (
	unseenNamespace = "they are outside its PID namespace"
	unseenStatus    = "it lacks CAP_SYS_PTRACE"
)

// UnseenWriters returns why the mount could not have noticed the killing of a program that has
// written to it, or "" if there has been no such writer.
func (m *Mount) UnseenWriters() string {
	reason, _ := m.unseen.Load().(string)
	return reason
}

// noteUnseen records the first such writer.
func (m *Mount) noteUnseen(reason string) {
	if m.unseen.Load() == nil && m.unseen.CompareAndSwap(nil, reason) {
		m.log.Warn("the mount cannot see whether some writers are killed, so half a file may be ready; "+
			"start its container with --pid=host --cap-add SYS_PTRACE", "reason", reason)
	}
}
