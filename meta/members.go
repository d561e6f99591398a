package meta

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/raftlog"
)

// The types that describe the members of a partition, and the connections between them.
type (
	// Peer is the name and address of a voter.
	Peer = raftlog.Peer
	// Candidate is a node that may become a member; see Options.Peers.
	Candidate = raftlog.Candidate
	// Member is a node in the raft configuration.
	Member = raftlog.Member
	// Streams accepts and dials the connections between members.
	Streams = raftlog.Streams
	// Transport is a raft transport that supports pre-vote.
	Transport = raftlog.Transport
	// RollbackError is returned by Open if a single voter's directory is older than another
	// member's.
	RollbackError = raftlog.RollbackError
	// ForkError stops a member whose log contradicts the leader's.
	ForkError = raftlog.ForkError
)

// Name returns the node's name among the members. It is fixed when the directory is created.
func (n *Node) Name() string { return n.opts.Name }

// Members returns the raft configuration, sorted by name. On a follower it may be out of date.
func (n *Node) Members() []Member {
	if n.raft == nil {
		return []Member{{Name: n.opts.Name, Addr: n.opts.Addr, Voter: true, Leader: true}}
	}
	return n.raft.Members()
}

// AddVoter makes a node a voter. That node was opened with Options.Join, or is already a member. It
// starts as a non-voter and is promoted once it has caught up, so an unreachable node never affects
// the quorum. Errors: KindNotLeader, KindUnavailable, those of ctx.
func (n *Node) AddVoter(ctx context.Context, p Peer) error {
	if n.raft == nil {
		return fs.Errorf("add voter", fs.KindUnsupported, p.Name, "this node has no raft")
	}
	return n.redirect(n.raft.AddVoter(ctx, p))
}

// HandOver transfers the leadership, if this node has it and another voter is reachable. Calling it
// before a node stops spares the others an election timeout.
func (n *Node) HandOver() {
	if n.raft != nil {
		n.raft.HandOver()
	}
}

// Resync has this member's store replaced by a raft snapshot from the leader, and returns before
// that is done. If the member leads, it transfers the leadership first. Errors: KindUnsupported (no
// other member votes), those of the disk.
func (n *Node) Resync() error {
	if n.log.SoleVoter() {
		return fs.Errorf("resync", fs.KindUnsupported, n.opts.Name, "no other voter can send a snapshot")
	}
	return n.raft.Resync()
}
