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

// Candidate is a node that may become a member. Its fields are documented at meta.Candidate.
type Candidate struct {
	Name    string
	Addr    string
	Host    string
	Zone    string
	Alive   bool
	Leaving bool
}

// Member is a node in the raft configuration. Its fields are documented at meta.Member.
type Member struct {
	Name, Addr string
	Voter      bool
	Leader     bool
	Heard      time.Time
}

// reconfigurer keeps the raft configuration as membership.Plan wants it. One goroutine owns it.
type reconfigurer struct {
	l *Log

	unlisted map[string]time.Time // since when a member has been missing from Config.Peers
	invited  map[string]time.Time // when a node was last added as a non-voter
	// Recent commit indexes, sampled at marked. A member that has reached mark, the older of the
	// two, has caught up.
	mark, next uint64
	marked     time.Time
}

// reconfigureInterval returns how often reconcile runs: often enough to observe Config.Stable to
// within a tenth.
func (c *Config) reconfigureInterval() time.Duration {
	return min(max(c.Stable/10, 10*time.Millisecond), time.Second)
}

// reconcile updates the members' addresses from Config.Peers. On the leader it also makes the next
// configuration changes.
func (r *reconfigurer) reconcile() {
	l := r.l
	list := l.cfg.Peers()
	addresses := map[raft.ServerID]raft.ServerAddress{}
	for _, c := range list {
		if c.Addr != "" {
			addresses[raft.ServerID(c.Name)] = raft.ServerAddress(c.Addr)
		}
	}
	l.transport.setAddresses(addresses)
	self := slices.ContainsFunc(list, func(c Candidate) bool { return c.Name == l.cfg.Name })
	if !self || !l.host.Leads() { // a list without this node is incomplete
		*r = reconfigurer{l: l}
		return
	}
	all := r.members(list)
	if !l.quorumResponds(l.raft.GetConfiguration().Configuration().Servers) {
		return // no change could be committed
	}
	leaves := slices.ContainsFunc(all, func(m *membership.Node) bool { return m.Self && m.Leaving })
	for _, s := range membership.Plan(all) {
		if leaves && s.Name == l.cfg.Name {
			continue // left to the next leader
		}
		if err := r.apply(s); err != nil {
			l.cfg.Logger.Warn("metadata membership change failed, and will be retried",
				"change", s.Kind.String(), "node", s.Name, "err", err)
			return
		}
	}
	if !leaves || !l.hasSuccessor() {
		return // the successor may still have to catch up
	}
	if err := l.requestTransfer(); err != nil {
		l.cfg.Logger.Warn("this node is being removed, but cannot transfer the leadership; it will retry", "err", err)
	}
}

// members combines the candidates, the configuration and the transport's observations.
func (r *reconfigurer) members(list []Candidate) []*membership.Node {
	l, now := r.l, time.Now()
	commit := l.raft.CommitIndex()
	if now.Sub(r.marked) > l.transport.maxSilence {
		r.mark, r.next, r.marked = r.next, commit, now
		if r.mark == 0 {
			r.mark = commit
		}
	}
	if r.unlisted == nil {
		r.unlisted, r.invited = map[string]time.Time{}, map[string]time.Time{}
	}
	var out []*membership.Node
	for _, c := range list {
		if c.Name != "" && !slices.ContainsFunc(out, func(m *membership.Node) bool { return m.Name == c.Name }) {
			// A node that was added and never responded is not added again at once.
			up := c.Alive && !c.Leaving && now.Sub(r.invited[c.Name]) >= 2*l.cfg.Away
			out = append(out, &membership.Node{
				Name: c.Name, Addr: c.Addr, Host: c.Host, Zone: c.Zone,
				Listed: !c.Leaving, Leaving: c.Leaving, Up: up,
			})
		}
	}
	for _, s := range l.raft.GetConfiguration().Configuration().Servers {
		i := slices.IndexFunc(out, func(m *membership.Node) bool { return m.Name == string(s.ID) })
		if i < 0 {
			i = len(out)
			out = append(out, &membership.Node{Name: string(s.ID)})
		}
		r.assess(out[i], s, now)
	}
	for _, m := range out {
		if m.Host == "" {
			m.Host = m.Name
		}
	}
	return out
}

// assess fills in what the leader has observed of a member.
func (r *reconfigurer) assess(m *membership.Node, s raft.Server, now time.Time) {
	cfg := &r.l.cfg
	m.InConfig, m.ConfigAddr, m.Voter = true, string(s.Address), s.Suffrage == raft.Voter
	m.Self = m.Name == cfg.Name
	if m.Self {
		m.Addr, m.Up, m.Ready, m.Listed = cfg.Addr, true, true, true
		return
	}
	f, began := r.l.transport.follower(s.ID)
	// A member that cannot write its log is of no more use than an unreachable one.
	useful := f.lastResponse
	if f.condition == Unwritable {
		useful = f.lastWritable
	}
	m.Up = now.Sub(useful) <= cfg.Election
	m.Ready = m.Up && r.mayVote(&f, now)
	m.Lost = now.Sub(latest(useful, latest(began, r.invited[m.Name]))) >= cfg.Away
	if m.Leaving {
		m.Lost, m.Ready = true, false
		return
	}
	if m.Listed {
		delete(r.unlisted, m.Name)
		return
	}
	since, ok := r.unlisted[m.Name]
	if !ok {
		since, r.unlisted[m.Name] = now, now
	}
	if now.Sub(since) < cfg.Away {
		m.Listed = true // the list may be out of date
	} else {
		m.Lost, m.Ready = true, false
	}
}

// lateVote is how many times Config.Stable a slow or busy member waits for its vote.
const lateVote = 6

// mayVote reports whether a member has been responsive for long enough, and has caught up. A member
// that keeps pausing, or stays a request behind, gets its vote later: with it the cluster survives
// a failure, and without it perhaps none.
func (r *reconfigurer) mayVote(f *follower, now time.Time) bool {
	stable := r.l.cfg.Stable
	if now.Sub(f.responsiveSince) >= stable && f.lastIndex >= r.mark {
		return true
	}
	hasState := f.lastIndex > 0 && f.sendingSnapshot == 0
	return now.Sub(f.presentSince) >= lateVote*stable && hasState && r.l.isNear(f, r.mark)
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// errNoQuorum postpones a configuration change.
var errNoQuorum = errors.New("too few voters are reachable for a quorum")

// apply makes one change, unless the resulting configuration has no reachable quorum. Raft would
// make such a change, and the leader would then lose its term.
func (r *reconfigurer) apply(s membership.Step) error {
	l := r.l
	servers := l.raft.GetConfiguration().Configuration().Servers
	i := slices.IndexFunc(servers, func(x raft.Server) bool { return string(x.ID) == s.Name })
	switch {
	case s.Kind == membership.AddNonVoter:
	case i < 0:
		return nil // already removed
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
	l.cfg.Logger.Info("changing the metadata membership", "change", s.Kind.String(), "node", s.Name, "addr", s.Addr)
	if s.Kind == membership.AddNonVoter {
		r.invited[s.Name] = time.Now()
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

// responsive reports whether a member has responded within the last election timeout, and can
// write its log.
func (l *Log) responsive(id raft.ServerID) bool {
	if string(id) == l.cfg.Name {
		return true
	}
	f, _ := l.transport.follower(id)
	return time.Since(f.lastResponse) <= l.cfg.Election && f.condition != Unwritable
}

// quorumResponds reports whether a quorum of the voters among servers is responsive.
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

// AddVoter adds a node as a non-voter, and promotes it once it has caught up. Errors: ErrNotLeader,
// KindUnavailable, those of ctx.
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
			return fs.Errorf(op, fs.KindOf(err), p.Name, "the node has not caught up, and is still a non-voter: %w", err)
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

// Members returns the raft configuration, sorted by name. On a follower it may be out of date.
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

// SilentMembers returns the names of the members that have not responded to this leader for d.
func (l *Log) SilentMembers(d time.Duration) (names []string) {
	for _, m := range l.Members() {
		f, elected := l.transport.follower(raft.ServerID(m.Name))
		if m.Name != l.cfg.Name && time.Since(f.lastResponse) > d && time.Since(elected) > d {
			names = append(names, m.Name)
		}
	}
	return names
}

// Peer is the name and address of a voter.
type Peer struct {
	Name string
	Addr string
}
