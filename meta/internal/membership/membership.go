// Package membership decides which nodes belong to the raft configuration, and which of them vote.
//
// Plan takes what the leader knows about every node and returns the next configuration changes. It
// is pure: it knows neither raft nor the time. Package raftlog gathers its input and carries out the
// steps. The goals are:
//
//   - one, three or five voters, each on its own host and spread over zones;
//   - non-voters on further hosts, ready to replace a voter at once;
//   - a reachable quorum after every single step.
package membership

import (
	"cmp"
	"slices"
)

const (
	maxVoters = 5 // more would make every commit slower, and two may be lost already
	// maxMembers leaves room for a copy that takes over the place of a voter at once.
	maxMembers = maxVoters + 1
)

// member is a node that takes part, or could.
type Node struct {
	Name, Addr string
	Host, Zone string
	Self       bool // this node, which leads

	InConfig   bool   // it is in raft's configuration, there with the address
	ConfigAddr string // the address in the configuration
	Voter      bool   // it votes
	Listed     bool   // the node that asks us to choose knows it: it is expected to come back
	Up         bool   // it answers now
	Ready      bool   // it has been up for long enough, and has the whole log
	Lost       bool   // it has been away for long enough to be replaced
	Leaving    bool   // it is being taken out
}

// stepKind is a change of raft's configuration.
type StepKind uint8

const (
	SetAddress  StepKind = iota // it has another address
	AddNonVoter                 // it gets a copy
	Promote                     // it votes
	Demote                      // it votes no longer
	Remove                      // it gets nothing any more
)

func (k StepKind) String() string {
	return [...]string{"move", "invite", "promote", "demote", "dismiss"}[k]
}

type Step struct {
	Kind StepKind
	Name string
	Addr string // for stepMove and stepInvite
}

// quorum is how many of n voters must agree.
func Quorum(n int) int { return n/2 + 1 }

// faultTolerance is how many more voters may fail now; negative: nothing can be decided.
func faultTolerance(voters []*Node) int {
	up := 0
	for _, m := range voters {
		if m.Up {
			up++
		}
	}
	return up - Quorum(len(voters))
}

// votersFor is how many voters there are on so many hosts. Two are worse than one: either's loss would stop both.
func votersFor(hosts int) int {
	switch {
	case hosts >= 5:
		return maxVoters
	case hosts >= 3:
		return 3
	}
	return 1
}

// reform returns the next changes, to be made one right after the other. There are none when all is as it should be.
func Plan(all []*Node) []Step {
	dropStaleAddresses(all)
	if s := updateAddresses(all); len(s) > 0 {
		return s
	}
	var now []*Node
	for _, m := range all {
		if m.Voter {
			now = append(now, m)
		}
	}
	if s := changeVoters(now, chooseVoters(all, now)); len(s) > 0 {
		return s
	}
	return changeNonVoters(all)
}

// dropStaleAddresses forgets the address of a node that another one has too, which is there: the machine was set up anew.
func dropStaleAddresses(all []*Node) {
	for _, m := range all {
		if !m.Up && slices.ContainsFunc(all, func(o *Node) bool { return o != m && o.Up && o.Addr == m.Addr }) {
			m.Addr = ""
		}
	}
}

// updateAddresses takes over those that have changed. An address belongs to who has it now: who had it before is gone, and until it is replaced it keeps
// its vote under one that leads nowhere.
func updateAddresses(all []*Node) []Step {
	var out []Step
	for _, m := range all {
		if !m.InConfig || m.Addr == "" || m.Addr == m.ConfigAddr {
			continue
		}
		out = append(append(out, evict(all, m)...), Step{SetAddress, m.Name, m.Addr})
	}
	return out
}

// nowhere is the address of a voter whose address another node has.
func nowhere(name string) string { return "nowhere:" + name }

// evict frees m's address.
func evict(all []*Node, m *Node) []Step {
	for _, o := range all {
		if o == m || !o.InConfig || o.ConfigAddr != m.Addr {
			continue
		}
		if o.Voter {
			return []Step{{SetAddress, o.Name, nowhere(o.Name)}}
		}
		return []Step{{Remove, o.Name, ""}}
	}
	return nil
}

// chooseVoters returns who should vote: this node, and others on hosts of their own, spread over zones. Who votes already is
// preferred.
func chooseVoters(all, now []*Node) []*Node {
	hosts, zones := map[string]bool{}, map[string]int{}
	var fit, out []*Node
	for _, m := range all {
		if !m.Leaving && (m.Self || m.Voter && !m.Lost || m.InConfig && m.Ready) {
			fit = append(fit, m)
			hosts[m.Host] = true
		}
	}
	if len(fit) == 0 { // this node is to go, and nobody can take over yet
		return now
	}
	want := votersFor(len(hosts))
	clear(hosts)
	for len(out) < want {
		next := slices.MinFunc(fit, func(a, b *Node) int {
			return cmp.Or(
				-compareBool(a.Self, b.Self),
				compareBool(hosts[a.Host], hosts[b.Host]),
				cmp.Compare(zones[a.Zone], zones[b.Zone]),
				-compareBool(a.Voter, b.Voter),
				cmp.Compare(a.Name, b.Name),
			)
		})
		fit = slices.DeleteFunc(fit, func(m *Node) bool { return m == next })
		out = append(out, next)
		hosts[next.Host] = true
		zones[next.Zone]++
	}
	if len(out) < len(now) && len(now)%2 == 1 && faultTolerance(out) <= faultTolerance(now) && allExpectedBack(now) {
		return now // who is away comes back one day, and until then fewer would not bear more
	}
	return out
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// allExpectedBack tells whether all voters are known and each has a host of its own.
func allExpectedBack(voters []*Node) bool {
	hosts := map[string]bool{}
	for _, m := range voters {
		if !m.Listed || hosts[m.Host] {
			return false
		}
		hosts[m.Host] = true
	}
	return true
}

// changeVoters returns the way from some voters to others on which, at each step, as many may fail as can be.
func changeVoters(now, then []*Node) []Step {
	var lost, promote, demote []Step
	for _, m := range now {
		switch {
		case slices.Contains(then, m):
		case m.Up:
			demote = append(demote, Step{Demote, m.Name, ""})
		default:
			lost = append(lost, Step{Demote, m.Name, ""})
		}
	}
	for _, m := range then {
		if !m.Voter {
			promote = append(promote, Step{Promote, m.Name, ""})
		}
	}
	return slices.Concat(lost, promote, demote)
}

// changeNonVoters gives copies to nodes that may vote later, on hosts that have none, and takes them from who is gone.
func changeNonVoters(all []*Node) []Step {
	hosts, n := map[string]bool{}, 0
	var out []Step
	for _, m := range all {
		if m.InConfig && !m.Voter && m.Lost {
			out = append(out, Step{Remove, m.Name, ""})
		} else if m.InConfig && !m.Lost {
			hosts[m.Host] = true
			n++
		}
	}
	for _, m := range all {
		if m.InConfig || !m.Up || m.Addr == "" || hosts[m.Host] || n >= maxMembers {
			continue
		}
		out = append(append(out, evict(all, m)...), Step{AddNonVoter, m.Name, m.Addr})
		hosts[m.Host] = true
		n++
	}
	return out
}
