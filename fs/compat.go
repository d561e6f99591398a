package fs

// This file keeps the names of earlier releases compiling.

// MountSession is how the names of the sessions of mounts begin.
//
// Deprecated: Use SessionMount.Name and ParseSessionName.
const MountSession = mountTag

// Keeps reports whether the session caches what it reads.
//
// Deprecated: Use s.Kind().Caches().
func (s *SessionInfo) Keeps() bool { return s.Kind().Caches() }

// GrowStack does nothing. It used to grow a new goroutine's stack in one step, which saved 3 % of
// the CPU time of small requests.
//
// Deprecated: Remove the call.
func GrowStack() {}
