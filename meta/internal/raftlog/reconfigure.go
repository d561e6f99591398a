package raftlog

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/membership"
)

// Candidate is a node that may take part in the metadata service.
type Candidate struct {
	Name string // of its meta node, see Node.Name
	Addr string // by which the others reach it
	// Host is what fails as a whole: no two voters are on one. Name if it is empty.
	Host string
	// Zone is a larger part of the place, over which voters are spread; may be empty.
	Zone string
	// Alive tells whether the node works. Of one that takes part already raft knows better.
	Alive bool
	// Leaving is a node that is to have no part in it any more: it loses its place at once, and not when it has been away for long.
	Leaving bool
}

// Member is a node that takes part in the metadata service.
type Member struct {
	Name, Addr string
	Voter      bool // it counts for a majority; else it has a copy only
	Leader     bool
	// Heard is when it last answered the leader, zero if it never did. Only the leader knows, and of itself it says nothing.
	Heard time.Time
}

// reconfigurer is what keeps the members as choose.go would have them. It is for one goroutine.
type reconfigurer struct {
	l *Log

	unlisted map[string]time.Time // since when a member is in no list
	invited  map[string]time.Time // when a node was last given a copy
	// Indexes that were committed a while ago: who has the later one has caught up.
	mark, next uint64
	marked     time.Time
}

// reconfigureInterval is how often the members are looked at: often enough that Options.Stable is kept to a tenth.
func (o *Config) reconfigureInterval() time.Duration {
	return min(max(o.Stable/10, 10*time.Millisecond), time.Second)
}

// reconcile asks who there is, and makes the next changes if this node leads.
func (e *reconfigurer) reconcile() {
	l := e.l
	list := l.cfg.Peers()
	today := map[raft.ServerID]raft.ServerAddress{}
	for _, c := range list {
		if c.Addr != "" {
			today[raft.ServerID(c.Name)] = raft.ServerAddress(c.Addr)
		}
	}
	l.transport.setAddresses(today)
	self := slices.ContainsFunc(list, func(c Candidate) bool { return c.Name == l.cfg.Name })
	if !self || !l.host.Leads() { // a list without this node is none: who made it does not know yet
		*e = reconfigurer{l: l}
		return
	}
	all := e.members(list)
	leaves := slices.ContainsFunc(all, func(m *membership.Node) bool { return m.Self && m.Leaving })
	for _, s := range membership.Plan(all) {
		if leaves && s.Name == l.cfg.Name {
			continue // the next leader does it
		}
		if err := e.apply(s); err != nil {
			l.cfg.Logger.Warn("a change of the metadata's members failed; it is tried again", "change", s.Kind.String(), "node", s.Name, "err", err)
			return
		}
	}
	if !leaves || !l.hasSuccessor() {
		return // a copy that is to take over may have to catch up
	}
	if err := l.requestTransfer(); err != nil {
		l.cfg.Logger.Warn("this node is to be taken out and cannot hand over the lead; it is tried again", "err", err)
	}
}

// members puts together what the list, the configuration and the links say.
func (e *reconfigurer) members(list []Candidate) []*membership.Node {
	l, now := e.l, time.Now()
	commit := l.raft.CommitIndex()
	if now.Sub(e.marked) > l.transport.maxSilence {
		e.mark, e.next, e.marked = e.next, commit, now
		if e.mark == 0 {
			e.mark = commit
		}
	}
	if e.unlisted == nil {
		e.unlisted, e.invited = map[string]time.Time{}, map[string]time.Time{}
	}
	var out []*membership.Node
	for _, c := range list {
		if c.Name != "" && !slices.ContainsFunc(out, func(m *membership.Node) bool { return m.Name == c.Name }) {
			// Who was invited and never answered is not asked again at once.
			up := c.Alive && !c.Leaving && now.Sub(e.invited[c.Name]) >= 2*l.cfg.Away
			out = append(out, &membership.Node{Name: c.Name, Addr: c.Addr, Host: c.Host, Zone: c.Zone, Listed: !c.Leaving, Leaving: c.Leaving, Up: up})
		}
	}
	for _, s := range l.raft.GetConfiguration().Configuration().Servers {
		i := slices.IndexFunc(out, func(m *membership.Node) bool { return m.Name == string(s.ID) })
		if i < 0 {
			i = len(out)
			out = append(out, &membership.Node{Name: string(s.ID)})
		}
		e.assess(out[i], s, now)
	}
	for _, m := range out {
		if m.Host == "" {
			m.Host = m.Name
		}
	}
	return out
}

// assess fills in what raft knows of a member.
func (e *reconfigurer) assess(m *membership.Node, s raft.Server, now time.Time) {
	o := &e.l.cfg
	m.InConfig, m.ConfigAddr, m.Voter = true, string(s.Address), s.Suffrage == raft.Voter
	if m.Self = m.Name == o.Name; m.Self {
		m.Addr, m.Up, m.Ready, m.Listed = o.Addr, true, true, true
		return
	}
	f, began := e.l.transport.follower(s.ID)
	m.Up = now.Sub(f.lastResponse) <= o.Election
	m.Ready = m.Up && now.Sub(f.responsiveSince) >= o.Stable && f.lastIndex >= e.mark
	m.Lost = now.Sub(latest(f.lastResponse, latest(began, e.invited[m.Name]))) >= o.Away
	if m.Leaving {
		m.Lost, m.Ready = true, false
		return
	}
	if m.Listed {
		delete(e.unlisted, m.Name)
		return
	}
	since, ok := e.unlisted[m.Name]
	if !ok {
		since, e.unlisted[m.Name] = now, now
	}
	if now.Sub(since) < o.Away {
		m.Listed = true // lists may be late
	} else {
		m.Lost, m.Ready = true, false
	}
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// errNoQuorum is why a change waits.
var errNoQuorum = errors.New("too few voters answer at the moment")

// apply makes one change, unless those who must agree to it do not answer: raft would make it and then end the leader's term.
func (e *reconfigurer) apply(s membership.Step) error {
	l := e.l
	servers := l.raft.GetConfiguration().Configuration().Servers
	i := slices.IndexFunc(servers, func(x raft.Server) bool { return string(x.ID) == s.Name })
	switch {
	case s.Kind == membership.AddNonVoter:
	case i < 0:
		return nil // it has been done
	case s.Kind == membership.Promote:
		servers = slices.Clone(servers)
		servers[i].Suffrage = raft.Voter
	case s.Kind == membership.Demote:
		servers = slices.Clone(servers)
		servers[i].Suffrage = raft.Nonvoter
	}
	if !l.quorumResponds(servers) || s.Kind == membership.Promote && !l.responsive(servers[i].ID) {
		return errNoQuorum
	}
	l.cfg.Logger.Info("the metadata's members change", "change", s.Kind.String(), "node", s.Name, "addr", s.Addr)
	if s.Kind == membership.AddNonVoter {
		e.invited[s.Name] = time.Now()
	}
	id, addr := raft.ServerID(s.Name), raft.ServerAddress(s.Addr)
	if s.Kind == membership.Promote {
		addr = servers[i].Address
	}
	return l.reconfigure(func() raft.IndexFuture {
		switch {
		case s.Kind == membership.Promote, s.Kind == membership.SetAddress && servers[i].Suffrage == raft.Voter:
			return l.raft.AddVoter(id, addr, 0, 0)
		case s.Kind == membership.AddNonVoter, s.Kind == membership.SetAddress:
			return l.raft.AddNonvoter(id, addr, 0, 0)
		case s.Kind == membership.Demote:
			return l.raft.DemoteVoter(id, 0, 0)
		}
		return l.raft.RemoveServer(id, 0, 0)
	})
}

// responsive tells whether a member has answered just now.
func (l *Log) responsive(id raft.ServerID) bool {
	if string(id) == l.cfg.Name {
		return true
	}
	f, _ := l.transport.follower(id)
	return time.Since(f.lastResponse) <= l.cfg.Election
}

// quorumResponds tells whether a majority of the voters among some servers answers.
func (l *Log) quorumResponds(servers []raft.Server) bool {
	voters, up := 0, 0
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if l.responsive(s.ID) {
			up++
		}
	}
	return up >= membership.Quorum(voters)
}

// AddVoter makes a node a voter of the partition; it was opened with Join, or is one already. It gets a copy first, and a vote when it has
// caught up: a node that cannot be reached changes nothing. Errors: KindNotLeader, KindUnavailable, those of ctx.
func (l *Log) AddVoter(ctx context.Context, p Peer) error {
	const op = "add voter"
	id, addr := raft.ServerID(p.Name), raft.ServerAddress(p.Addr)
	err := l.reconfigure(func() raft.IndexFuture { return l.raft.AddNonvoter(id, addr, 0, 0) })
	for goal := l.raft.CommitIndex(); err == nil; {
		if f, _ := l.transport.follower(id); f.lastIndex >= goal && l.responsive(id) {
			err = l.reconfigure(func() raft.IndexFuture { return l.raft.AddVoter(id, addr, 0, 0) })
			break
		}
		if err := fs.Sleep(ctx, 5*time.Millisecond); err != nil {
			return fs.Errorf(op, fs.KindOf(err), p.Name, "it has not caught up and has no vote yet: %w", err)
		}
		if !l.host.Leads() {
			err = raft.ErrNotLeader
		}
	}
	if errors.Is(err, raft.ErrNotLeader) {
		return ErrNotLeader
	}
	if err != nil {
		return fs.E(op, fs.KindUnavailable, p.Name, err)
	}
	return nil
}

// Members tells who takes part, by name. A node that is not the leader may be behind.
func (l *Log) Members() []Member {
	_, leader := l.raft.LeaderWithID()
	var out []Member
	for _, s := range l.raft.GetConfiguration().Configuration().Servers {
		m := Member{Name: string(s.ID), Addr: string(s.Address), Voter: s.Suffrage == raft.Voter, Leader: s.ID == leader}
		if string(leader) == l.cfg.Name {
			f, _ := l.transport.follower(s.ID)
			m.Heard = f.lastResponse
		}
		out = append(out, m)
	}
	slices.SortFunc(out, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// Peer is a voter.
type Peer struct {
	Name string
	Addr string
}
