package meta

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
)

// followOffice begins and ends leading as raft says.
func (l *raftLog) followOffice() {
	for {
		select {
		case leading := <-l.notify:
			if leading {
				l.links.lead()
				l.takeOffice()
			} else {
				l.n.resign(errNotLeading)
			}
		case <-l.ctx.Done():
			return
		}
	}
}

// takeOffice serves once everything before this term is applied. If the term ends meanwhile, raft
// has said so in notify already.
func (l *raftLog) takeOffice() {
	term := l.raft.CurrentTerm()
	if err := l.raft.Barrier(0).Error(); err != nil || l.raft.CurrentTerm() != term {
		return
	}
	if err := l.company.office(l.raft.GetConfiguration().Configuration()); err != nil {
		l.n.fatal(err)
		return
	}
	if l.n.behind.Load() != nil { // it cannot serve; somebody else can
		l.handOver()
		return
	}
	l.office.Store(term)
	if err := l.n.lead(term); err != nil {
		l.n.fatal(err)
		return
	}
	l.n.o.Logger.Info("metadata leader", "node", l.n.o.Name, "term", term)
}

// handOver has another member lead.
func (l *raftLog) handOver() {
	for l.ctx.Err() == nil && l.raft.State() == raft.Leader {
		if err := l.raft.LeadershipTransfer().Error(); err != nil {
			l.n.o.Logger.Warn("this node cannot serve the metadata, and nobody else takes over", "err", err)
		}
		_ = fs.Sleep(l.ctx, l.n.o.Election)
	}
}

// HandOver has another member lead, if this one does and another that votes answers: before a node ends, so that nobody has to find out that it has.
func (n *Node) HandOver() {
	l, ok := n.log.(*raftLog)
	if !ok || !n.leads() {
		return
	}
	for _, s := range l.raft.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter && string(s.ID) != n.o.Name && l.answers(s.ID) {
			if err := l.raft.LeadershipTransfer().Error(); err != nil {
				n.o.Logger.Info("the lead was not handed over; the others elect somebody", "err", err)
			}
			return
		}
	}
}

func (l *raftLog) verify(ctx context.Context) error {
	if err := l.raft.VerifyLeader().Error(); err != nil {
		return l.n.notLeading()
	}
	return ctx.Err()
}

func (l *raftLog) lone() bool { return l.company.alone.Load() }

func (l *raftLog) sure() bool { return l.lone() || l.company.lease.valid() }

func (l *raftLog) leader() (Peer, []string) {
	addr, id := l.raft.LeaderWithID()
	var peers []string
	for _, s := range l.raft.GetConfiguration().Configuration().Servers {
		peers = append(peers, string(s.ID))
	}
	return Peer{string(id), string(addr)}, peers
}

// led implements entryLog. A leader that others no longer hear is not heard by the majority that has elected this node, for as long as an election
// takes; one that has handed over the lead was heard a moment ago.
func (l *raftLog) led() time.Time {
	last, now := l.raft.LastContact(), time.Now()
	if last.IsZero() {
		return l.opened
	}
	if old := now.Add(-l.n.o.Election); last.Before(old) {
		return old
	}
	return now
}

func (l *raftLog) position() (term, commit uint64) { return l.raft.CurrentTerm(), l.raft.CommitIndex() }

// WaitLeader returns when this node or another one leads.
func (n *Node) WaitLeader(ctx context.Context) error {
	for {
		if n.leads() {
			return nil
		}
		if failed := n.failure.Load(); failed != nil {
			return *failed
		}
		if l, _ := n.log.leader(); l.Name != "" && l.Name != n.o.Name {
			return nil
		}
		if err := fs.Sleep(ctx, 2*time.Millisecond); err != nil {
			return fs.Errorf("metadata", fs.KindUnavailable, n.o.Name, "no leader was elected: %w", err)
		}
	}
}
