package raftlog

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/chunks/conscience"
)

// Every commit waits for the leader's disk, but only for the faster half of the others. So the
// leader compares the disks of the voters, which all sync the same entries, and hands over if its
// own is slow.

// paceMark, followed by the pace of its log, takes the place of conditionMark in the response of a
// Fit member.
const paceMark = "pace:"

// slowReliefInterval is the least time between two handovers by one node because it is slow.
const slowReliefInterval = 10 * time.Minute

// paces holds the leader's verdicts on the voters.
type paces struct {
	relievedAt time.Time // owned by watchPace

	mu    sync.Mutex
	term  uint64 // in which judge was made
	judge conscience.Judge[raft.ServerID]
}

// watchPace judges the voters' disks, and relieves a slow leader. It is called once a second.
func (l *Log) watchPace() {
	if !l.host.Leads() || l.SoleVoter() {
		return
	}
	l.observePaces()

	own := l.verdict(raft.ServerID(l.cfg.Name))
	if !own.Slow || time.Since(l.paces.relievedAt) < slowReliefInterval {
		return
	}
	// The successor is the fastest, but the fast ones may have left since the verdict.
	to, ok := l.fitSuccessor()
	if f, _ := l.transport.follower(to.ID); !ok || f.pace == 0 || conscience.SlowFactor*f.pace > l.watchdog.pace() {
		return
	}

	l.paces.relievedAt = time.Now()
	l.cfg.Logger.Warn("handing the leadership to a node whose metadata disk is much faster",
		"sync", own.Pace, "others", own.Peers)
	if err := l.requestTransfer(); err != nil {
		l.cfg.Logger.Info("the leadership transfer failed; the voters hold an election", "err", err)
	}
}

func (l *Log) observePaces() {
	seen := map[raft.ServerID]time.Duration{raft.ServerID(l.cfg.Name): l.watchdog.pace()}
	for _, s := range l.raft.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter && string(s.ID) != l.cfg.Name && l.responsive(s.ID) {
			f, _ := l.transport.follower(s.ID)
			seen[s.ID] = f.pace
		}
	}

	p, now := &l.paces, time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if term := l.servedTerm.Load(); term != p.term {
		p.term = term
		p.judge = conscience.Judge[raft.ServerID]{}
	}
	for id, pace := range seen {
		p.judge.Observe(now, id, pace)
	}
}

func (l *Log) verdict(id raft.ServerID) conscience.Verdict {
	l.paces.mu.Lock()
	defer l.paces.mu.Unlock()
	if l.paces.term != l.servedTerm.Load() {
		return conscience.Verdict{}
	}
	return l.paces.judge.Verdict(id)
}

// SlowVoters returns the names of the voters whose disks are slow. Only the leader knows any.
func (l *Log) SlowVoters() (names []string) {
	for _, m := range l.Members() {
		if m.Voter && l.host.Leads() && l.verdict(raft.ServerID(m.Name)).Slow {
			names = append(names, m.Name)
		}
	}
	return names
}
