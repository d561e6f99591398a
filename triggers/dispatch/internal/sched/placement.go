package sched

import (
	"time"
)

// A call is placed on the node where it is estimated to finish first. The estimate is the
// function's usual CPU time, stretched by the node's load, plus the time to fetch remote bytes of
// its files, plus the round trips of a remote call. Calls that are short, or that handle many
// files, therefore stay on the leader while it has a free slot.

const (
	remoteOverhead = 2 * time.Millisecond   // its start and its commit cross the network
	remoteOpCost   = 200 * time.Microsecond // so does each file operation
	remoteByteCost = 10                     // ns per remote byte: 100 MB/s
	// shorter calls wait for a local slot instead of going to another node
	minRemoteCall = 5 * time.Millisecond
)

// Usage is the total of a call's runs.
type Usage struct {
	CPU, Wall  time.Duration
	Read, Size int64 // bytes read, and the size of the files
	Ops        int64 // file operations of the last run
	Conflicts  int
	Node       string // the Node.ID of its last run
	Withheld   bool   // the function was not called at all
}

// estimate holds moving averages of a function's calls. The zero value has no data.
type estimate struct {
	known     bool
	cpu, wall time.Duration
	ops       int64
	read      float64 // fraction of their files that they read, 0 to 1
	paces     paces
}

// learn adds a finished call.
func (u *estimate) learn(x Usage) {
	if x.Wall == 0 { // it did not run
		return
	}
	read := 1.0
	if x.Size > 0 {
		read = min(1, float64(x.Read)/float64(x.Size))
	}
	if !u.known {
		*u = estimate{known: true, cpu: x.CPU, wall: x.Wall, ops: x.Ops, read: read, paces: paces{}}
	}
	if x.CPU > 0 {
		u.paces.note(x.Node, x.CPU)
	}
	u.cpu += (x.CPU - u.cpu) / 4
	u.wall += (x.Wall - u.wall) / 4
	u.ops += (x.Ops - u.ops) / 4
	u.read += (read - u.read) / 4
}

// light reports whether the calls are known to be too short to send to another node.
func (u *estimate) light() bool { return u.known && u.wall < minRemoteCall }

// A Node is a candidate for running a call.
type Node struct {
	ID      string  // empty for the leader
	Slots   int     // free slots
	Running int     // number of calls
	CPUs    int     // number of CPUs
	Idle    float64 // recent idle fraction of the CPUs, 0 to 1
	Quiet   bool    // idle according to its IdlePolicy
	Near    int64   // bytes of the call's files that it stores
}

// A Job is the estimated needs of a call.
type Job struct {
	CPU   time.Duration // expected CPU time
	Ops   int64         // expected file operations
	Bytes int64         // size of its files
	Read  float64       // fraction of Bytes that it will read
	Idle  bool          // prefers idle nodes
	// Slow says how many times as long it takes on the nodes that are slow at it, by Node.ID.
	Slow map[string]float64
}

// Choose returns the index of the best node, or -1 if none has a free slot. The first node is the
// leader.
func (w *Job) Choose(nodes []Node) int {
	best, least := -1, time.Duration(0)
	for _, idle := range []bool{w.Idle, false} {
		for i := range nodes {
			s := &nodes[i]
			if s.Slots <= 0 || idle && !s.Quiet {
				continue
			}
			t := w.timeAt(s)
			if i > 0 {
				t += remoteOverhead + time.Duration(w.Ops)*remoteOpCost
			}
			if best < 0 || t < least {
				best, least = i, t
			}
		}
		if best >= 0 {
			break
		}
	}
	return best
}

// timeAt estimates the part of a call's duration that depends on the node.
func (w *Job) timeAt(s *Node) time.Duration {
	cpus := float64(max(1, s.CPUs))
	busy := max(float64(s.Running), (1-s.Idle)*cpus)
	crowd := max(1, (busy+1)/cpus) * max(1, w.Slow[s.ID])
	return time.Duration(float64(w.CPU)*crowd + w.Read*float64(w.Bytes-min(s.Near, w.Bytes))*remoteByteCost)
}

// Job returns the estimated needs of a trigger's call on files of the given total size.
func (q *Queue) Job(trigger string, bytes int64, idle bool) Job {
	w := Job{Bytes: bytes, Idle: idle, Read: 1}
	if u := &q.lane(trigger).estimate; u.known {
		w.CPU, w.Ops, w.Read = u.cpu, u.ops, u.read
		w.Slow = u.paces.slowNodes()
	}
	return w
}

// LocalityMatters reports whether the job reads enough for the location of its data to affect the
// choice of a node.
func (w *Job) LocalityMatters() bool {
	return w.Read*float64(w.Bytes)*remoteByteCost > float64(remoteOverhead)
}

// KeepLocal makes a trigger's calls wait for a slot on this node until the given time.
func (q *Queue) KeepLocal(trigger string, until int64) { q.lane(trigger).localUntil = until }

// StaysLocal reports whether a trigger's calls wait for this node instead of going to another.
func (q *Queue) StaysLocal(trigger string, now int64) bool {
	l := q.lane(trigger)
	return l.estimate.light() || now < l.localUntil
}
