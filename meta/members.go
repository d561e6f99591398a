package meta

import (
	"context"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/raftlog"
)

// Peer is the name and address of a voter.
type Peer struct {
	Name string
	Addr string
}

// Candidate is a node that may become a member; see Options.Peers.
type Candidate struct {
	Name string // the name of its metadata node; see Node.Name
	Addr string // its address for the other members
	// Host is its fault domain: no two voters share one. It defaults to Name.
	Host string
	// Zone is a larger fault domain, over which voters are spread. It may be empty.
	Zone string
	// Alive says whether the node is up. For members, the leader's own observations are used
	// instead.
	Alive bool
	// Leaving marks a node that is being removed. It loses its membership at once, instead of after
	// a long absence.
	Leaving bool
}

// Member is a node in the raft configuration.
type Member struct {
	Name, Addr string
	Voter      bool // it counts towards the quorum; a non-voter only replicates
	Leader     bool
	// Heard is when it last responded to the leader, or zero if it never has. It is set only on the
	// leader, and not for the leader itself.
	Heard time.Time
}

// Streams accepts and dials the raft connections between members. Addr returns this node's address
// for the others.
type Streams interface {
	net.Listener
	// Dial must return when ctx ends. The connection must time out if the peer stops reading or
	// responding.
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

// Transport is a raft.Transport with pre-vote. Without pre-vote, a member that returns from a
// partition would end the leader's term.
type Transport interface {
	raft.Transport
	raft.WithPreVote
}

// RollbackError is returned by Open if a single voter's directory is older than another member's.
type RollbackError = raftlog.RollbackError

// ForkError stops a member whose log contradicts the leader's.
type ForkError = raftlog.ForkError

// Name returns the node's name among the members. It is fixed when the directory is created.
func (n *Node) Name() string { return n.opts.Name }

// Members returns the raft configuration, sorted by name. On a follower it may be out of date.
func (n *Node) Members() []Member {
	if n.raft == nil {
		return []Member{{Name: n.opts.Name, Addr: n.opts.Addr, Voter: true, Leader: true}}
	}
	var members []Member
	for _, m := range n.raft.Members() {
		members = append(members, Member(m))
	}
	return members
}

// SilentMembers returns the names of the members that have not responded to this leader for d.
func (n *Node) SilentMembers(d time.Duration) []string {
	if n.raft == nil {
		return nil
	}
	return n.raft.SilentMembers(d)
}

// AddVoter makes a node a voter. That node was opened with Options.Join, or is already a member. It
// starts as a non-voter and is promoted once it has caught up, so an unreachable node never affects
// the quorum. Errors: KindNotLeader, KindUnavailable, those of ctx.
func (n *Node) AddVoter(ctx context.Context, p Peer) error {
	if n.raft == nil {
		return fs.Errorf("add voter", fs.KindUnsupported, p.Name, "this node has no raft")
	}
	return n.redirect(n.raft.AddVoter(ctx, raftlog.Peer(p)))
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
