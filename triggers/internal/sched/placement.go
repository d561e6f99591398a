package sched

import (
	"time"
)

// Where a call runs is a matter of time: what the function usually takes of a processor, longer on a node that is busy, what it takes to bring the bytes
// of its file there that are not on the node's own disks, and the way there and back. So what is short stays with the node that leads.

const (
	wayThere  = 2 * time.Millisecond // what another node costs more: its questions to the metadata go over the network
	fetchByte = 10                   // ns, of a byte that another node has: 100 MB/s
	worthAway = 5 * time.Millisecond // a call that takes less waits for its turn here, rather than go to another node
)

// usage is what the attempts of a call took together.
type Usage struct {
	CPU, Wall  time.Duration
	Read, Size int64 // bytes read, and those of the files
	Conflicts  int
}

// usual is what the calls of a function take, smoothed. The zero value knows nothing.
type usual struct {
	known     bool
	cpu, wall time.Duration
	read      float64 // share of their files that they read, 0 to 1
}

// learn takes in a call that has ended.
func (u *usual) learn(x Usage) {
	if x.Wall == 0 { // it was not made
		return
	}
	read := 1.0
	if x.Size > 0 {
		read = min(1, float64(x.Read)/float64(x.Size))
	}
	if !u.known {
		*u = usual{true, x.CPU, x.Wall, read}
		return
	}
	u.cpu += (x.CPU - u.cpu) / 4
	u.wall += (x.Wall - u.wall) / 4
	u.read += (read - u.read) / 4
}

// light tells whether the function's calls are too short to be worth another node's while. One that nobody has seen end is not.
func (u *usual) light() bool { return u.known && u.wall < worthAway }

// spot is a node that may run a call.
type Node struct {
	Slots   int     // calls that it may take on beside those that run
	Running int     // calls
	CPUs    int     // processors
	Idle    float64 // share of them that was free a moment ago, 0 to 1
	Quiet   bool    // it has little else to do
	Near    int64   // bytes of the call's files on its own disks
}

// errand is a call as the choice of its node sees it.
type Job struct {
	CPU   time.Duration // that it will take
	Bytes int64         // of its files
	Read  float64       // share of them that it will read
	Idle  bool          // it is for nodes that are quiet
}

// choose returns the index of the node for a call; -1 if it has to wait. The first one is the node that leads.
func (w *Job) Choose(spots []Node) int {
	best, least := -1, time.Duration(0)
	for _, quiet := range []bool{w.Idle, false} {
		for i := range spots {
			s := &spots[i]
			if s.Slots <= 0 || quiet && !s.Quiet {
				continue
			}
			t := w.timeAt(s)
			if i > 0 {
				t += wayThere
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

// timeAt is how long a call takes on a node, as far as nodes differ.
func (w *Job) timeAt(s *Node) time.Duration {
	cpus := float64(max(1, s.CPUs))
	busy := max(float64(s.Running), (1-s.Idle)*cpus)
	crowd := max(1, (busy+1)/cpus)
	return time.Duration(float64(w.CPU)*crowd + w.Read*float64(w.Bytes-min(s.Near, w.Bytes))*fetchByte)
}

// Job returns the estimated needs of a trigger's call on files of the given total size.
func (q *Queue) Job(trigger string, bytes int64, idle bool) Job {
	w := Job{Bytes: bytes, Idle: idle, Read: 1}
	if u := &q.line(trigger).usual; u.known {
		w.CPU, w.Read = u.cpu, u.read
	}
	return w
}

// LocalityMatters reports whether the job reads enough for the location of its data to affect the
// choice of a node.
func (w *Job) LocalityMatters() bool { return w.Read*float64(w.Bytes)*fetchByte > float64(wayThere) }

// KeepLocal makes a trigger's calls wait for a slot on this node until the given time.
func (q *Queue) KeepLocal(trigger string, until int64) { q.line(trigger).stays = until }
