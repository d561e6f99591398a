package meta

import (
	"context"
	"hash/crc32"
	"time"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/placement"
	"github.com/wakefs/wakefs/meta/internal/raftlog"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Stopped returns the error that has stopped this node until it is reopened, such as a disk
// failure, or nil.
func (n *Node) Stopped() error {
	if failed := n.failure.Load(); failed != nil {
		return *failed
	}
	return nil
}

// Deleted reports whether the node's directory, or its log or store, was deleted while it runs. The
// node goes on with its open files, but may not start again.
func (n *Node) Deleted() bool { return n.dir != nil && n.dir.Deleted(n.raft.IsEmpty) }

// Condition says whether a member can do its work.
type Condition = raftlog.Condition

// The conditions of a member.
const (
	Fit        = raftlog.Fit
	LowOnSpace = raftlog.LowOnSpace // it writes its log, but its disk is full or nearly so
	Unwritable = raftlog.Unwritable // it has no space for its log, and resumes when it has
	Diverged   = raftlog.Diverged   // it waits for a raft snapshot; see Node.Resync
	Stalled    = raftlog.Stalled    // it cannot apply an entry of a newer release
	Stopped    = raftlog.Stopped    // see Node.Stopped
)

// Condition returns this member's condition. The error says why it does not follow the log; it is
// nil for Fit and LowOnSpace.
func (n *Node) Condition() (Condition, error) {
	if n.raft == nil {
		return Fit, nil
	}
	return n.raft.Condition()
}

// Status describes this node, whether or not it is the leader.
func (n *Node) Status() (fs.MetaStatus, error) {
	st := fs.MetaStatus{Node: n.opts.Name, Applied: n.applied.Load()}
	leader, members := n.log.Leader()
	st.Leader, st.Peers = leader.Name, members
	st.Term, st.Commit = n.log.Position()
	if failed := n.failure.Load(); failed != nil { // the store may be closed
		return st, *failed
	}
	n.storeMu.RLock()
	c, err := state.GetCounters(n.store)
	if err == nil {
		st.Sessions, err = state.Sessions(n.store)
	}
	if err == nil {
		st.Generation = n.opts.Generation
		st.System, err = state.System(n.store)
	}
	n.storeMu.RUnlock()
	if err != nil {
		return st, checkStoreError(n, err)
	}
	for i := range st.Sessions {
		if s := n.sessions.get(st.Sessions[i].ID); s != nil {
			st.Sessions[i].Seen = s.lastSeen.Load()
		}
	}
	st.Inodes, st.Stripes, st.Orphans = c.Inodes, c.Stripes, c.Orphans
	st.Dead, st.Degraded = c.Dead, c.Degraded
	return st, nil
}

// FilesOn calls f with each file that has data in a stripe for which on returns true, until f
// returns false. It reads this node's store, whether or not the node leads.
func (n *Node) FilesOn(ctx context.Context, on func(fs.StripeID) bool, f func(fs.Ino) (more bool)) error {
	last := fs.Ino(0)
	for from := (fs.Spot{}); ; {
		n.storeMu.RLock()
		files, next, err := state.FilesOn(n.store, on, from, listBatch)
		n.storeMu.RUnlock()
		if err != nil {
			return checkStoreError(n, err)
		}
		for _, ino := range files {
			if ino != last && !f(ino) {
				return nil
			}
			last = ino
		}
		from = next
		if from == (fs.Spot{}) {
			return nil
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
}

// Digest returns the applied index and a checksum of the store. All members have the same checksum
// at the same index.
func (n *Node) Digest() (applied uint64, sum uint32, err error) {
	n.storeMu.RLock() // nothing is applied meanwhile
	defer n.storeMu.RUnlock()
	n.mu.RLock()
	defer n.mu.RUnlock()
	h := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	err = hashState(h, n.store)
	return n.applied.Load(), h.Sum32(), err
}

// Unheard is the failure reason of a chunk server that has not reported to this leader yet.
const Unheard = placement.Unheard

// Explain returns the reason for a chunk server's score, and whether it gets no new data because it
// is slow. Only the leader receives reports; known is false if the server has not sent any.
func (n *Node) Explain(id fs.ServerID) (r conscience.Reason, slow, known bool) {
	return n.placer.Explain(id)
}

// Verdict returns whether a chunk server is slow at writing, and why. Only the leader knows.
func (n *Node) Verdict(id fs.ServerID) conscience.Verdict {
	write, _ := n.placer.Verdicts(id)
	return write
}

// ReadVerdict is like Verdict, for reading.
func (n *Node) ReadVerdict(id fs.ServerID) conscience.Verdict {
	_, read := n.placer.Verdicts(id)
	return read
}

// SlowVoters returns the names of the voters whose metadata disks are slow. Only the leader knows.
func (n *Node) SlowVoters() []string {
	if n.raft == nil {
		return nil
	}
	return n.raft.SlowVoters()
}

// Position returns the index of the last entry that this node has applied.
func (n *Node) Position() uint64 { return n.applied.Load() }

// FlushTime returns a moving average of how long an fsync of the log takes. Closing a file waits
// for one.
func (n *Node) FlushTime() time.Duration {
	if n.raft == nil {
		return 0
	}
	return n.raft.SyncTime()
}

// DiskWait returns for how long this member's log has waited for its disk without progress.
func (n *Node) DiskWait() time.Duration {
	if n.raft == nil {
		return 0
	}
	return n.raft.DiskWait()
}

// Low reports whether the disk of a node's directory is full, or soon will be, with the default
// Options.Reserve.
func Low(s disk.Space) bool { return raftlog.Low(defaultReserve, s) }
