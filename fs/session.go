package fs

import "strings"

// SessionKind says how the leader treats a session.
type SessionKind uint8

const (
	// SessionPlain caches nothing: a function, a command or a part of a node.
	SessionPlain SessionKind = iota
	// SessionMount caches metadata under a lease and appears in the list of mounts.
	SessionMount
)

// Caches reports whether sessions of this kind cache what they read. The leader must invalidate
// their caches before it acknowledges a change; see Meta.Recalls.
func (k SessionKind) Caches() bool { return k == SessionMount }

// mountTag encodes SessionMount. Kind and label are stored and sent as one string, the session's
// name.
const mountTag = "mount "

// Name encodes the kind and a label for people, such as HOST:DIR, for MetaService.OpenSession.
func (k SessionKind) Name(label string) string {
	if k == SessionMount {
		return mountTag + label
	}
	return label
}

// ParseSessionName is the inverse of SessionKind.Name.
func ParseSessionName(name string) (kind SessionKind, label string) {
	if label, ok := strings.CutPrefix(name, mountTag); ok {
		return SessionMount, label
	}
	return SessionPlain, name
}

// SessionInfo describes a session.
type SessionInfo struct {
	ID   SessionID
	Name string // see SessionKind.Name
	Seen int64  // time of its last KeepAlive or Tx, in ns
}

// Kind returns the kind of the session.
func (s *SessionInfo) Kind() SessionKind {
	kind, _ := ParseSessionName(s.Name)
	return kind
}
