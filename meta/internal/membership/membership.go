// Package membership decides which nodes belong to the raft configuration, and which of them vote.
//
// Plan takes what the leader knows about every node and returns the next configuration changes. It
// is pure: it knows neither raft nor the time. Package raftlog gathers its input and carries out
// the steps. The goals are:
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
	maxVoters = 5 // five tolerate two failures; more would slow every commit
	// maxMembers leaves room for a non-voter that can replace a voter at once.
	maxMembers = maxVoters + 1
)

// Node is what the leader knows about a member, or about a node that could become one.
type Node struct {
	Name, Addr string
	Host, Zone string
	Self       bool // it is the leader itself

	InConfig   bool   // it is in the raft configuration
	ConfigAddr string // its address in the configuration
	Voter      bool   // it votes
	Listed     bool   // it is in the list of candidates, so it is expected back if it is down
	Up         bool   // it is reachable now
	Ready      bool   // it has been up long enough to vote, and has caught up
	Lost       bool   // it has been down long enough to be replaced
	Leaving    bool   // it is being removed from the cluster
}

// StepKind is a kind of configuration change.
type StepKind uint8

// The kinds of step.
const (
	SetAddress  StepKind = iota // update a member's address
	AddNonVoter                 // add a member that replicates but does not vote
	Promote                     // make a non-voter a voter
	Demote                      // make a voter a non-voter
	Remove                      // remove a non-voter
)

func (k StepKind) String() string {
	return [...]string{"set-address", "add-non-voter", "promote", "demote", "remove"}[k]
}

// Step is one configuration change.
type Step struct {
	Kind StepKind
	Name string
	Addr string // for SetAddress and AddNonVoter
}

// Quorum returns the size of a majority of n voters.
func Quorum(n int) int { return n/2 + 1 }

// faultTolerance returns how many more voters may fail. It is negative if there is no quorum.
func faultTolerance(voters []*Node) int {
	up := 0
	for _, m := range voters {
		if m.Up {
			up++
		}
	}
	return up - Quorum(len(voters))
}

// votersFor returns the number of voters for a number of hosts. It is odd: two voters are worse
// than one, because the loss of either stops both.
func votersFor(hosts int) int {
	switch {
	case hosts >= 5:
		return maxVoters
	case hosts >= 3:
		return 3
	}
	return 1
}

// Plan returns the next changes, to be made one after another without a pause. It returns none if
// the configuration is as it should be. It may clear the Addr of nodes in all.
func Plan(all []*Node) []Step {
	dropStaleAddresses(all)
	if s := updateAddresses(all); len(s) > 0 {
		return s
	}
	var current []*Node
	for _, m := range all {
		if m.Voter {
			current = append(current, m)
		}
	}
	if s := changeVoters(current, chooseVoters(all, current)); len(s) > 0 {
		return s
	}
	return changeNonVoters(all)
}

// dropStaleAddresses clears the address of an unreachable node if a reachable one has the same
// address, which means that the machine was reinstalled.
func dropStaleAddresses(all []*Node) {
	for _, m := range all {
		if !m.Up && slices.ContainsFunc(all, func(o *Node) bool { return o != m && o.Up && o.Addr == m.Addr }) {
			m.Addr = ""
		}
	}
}

// updateAddresses returns the steps that bring changed addresses into the configuration. A voter
// whose address now belongs to another node keeps its vote under a dummy address until it is
// replaced.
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

// nowhere returns the dummy address for a voter.
func nowhere(name string) string { return "nowhere:" + name }

// evict returns the step that frees m's address, if another member has it.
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

// chooseVoters returns the nodes that should vote: the leader, and others on separate hosts, spread
// over zones. It prefers current voters.
func chooseVoters(all, current []*Node) []*Node {
	hosts := map[string]bool{}
	var fit []*Node
	for _, m := range all {
		votes := m.Voter && !m.Lost
		couldVote := m.InConfig && m.Ready
		if !m.Leaving && (m.Self || votes || couldVote) {
			fit = append(fit, m)
			hosts[m.Host] = true
		}
	}
	if len(fit) == 0 { // the leader is leaving, and no node can take over yet
		return current
	}
	out := pickVoters(fit, votersFor(len(hosts)))
	if len(out) == maxVoters {
		if three := pickVoters(fit, 3); survivesZone(three) && !survivesZone(out) {
			return three
		}
	}
	noGain := faultTolerance(out) <= faultTolerance(current) && (survivesZone(current) || !survivesZone(out))
	if len(out) < len(current) && len(current)%2 == 1 && noGain && allExpectedBack(current) {
		return current // the missing voters will return, and fewer would tolerate no more failures
	}
	return out
}

// survivesZone reports whether the voters keep a quorum without those of any one zone.
func survivesZone(voters []*Node) bool {
	zones, largest := map[string]int{}, 0
	for _, m := range voters {
		zones[m.Zone]++
		largest = max(largest, zones[m.Zone])
	}
	return len(voters)-largest >= Quorum(len(voters))
}

// pickVoters returns want of the nodes in fit.
func pickVoters(fit []*Node, want int) (out []*Node) {
	fit = slices.Clone(fit)
	hosts, zones := map[string]bool{}, map[string]int{}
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

// allExpectedBack reports whether all voters are listed and on separate hosts.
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

// changeVoters returns the steps from one set of voters to another, ordered so that fault tolerance
// is as high as possible after each.
func changeVoters(current, target []*Node) []Step {
	var lost, promote, demote []Step
	for _, m := range current {
		switch {
		case slices.Contains(target, m):
		case m.Up:
			demote = append(demote, Step{Demote, m.Name, ""})
		default:
			lost = append(lost, Step{Demote, m.Name, ""})
		}
	}
	for _, m := range target {
		if !m.Voter {
			promote = append(promote, Step{Promote, m.Name, ""})
		}
	}
	return slices.Concat(lost, promote, demote)
}

// changeNonVoters removes lost non-voters, and adds new ones on hosts that have no member. A zone
// without a member gets one even if there are enough, and a non-voter of another zone then leaves.
func changeNonVoters(all []*Node) []Step {
	hosts, zones, n := map[string]bool{}, map[string]int{}, 0
	var out []Step
	for _, m := range all {
		if m.InConfig && !m.Voter && m.Lost {
			out = append(out, Step{Remove, m.Name, ""})
		} else if m.InConfig && !m.Lost {
			hosts[m.Host] = true
			zones[m.Zone]++
			n++
		}
	}
	for _, m := range all {
		spare := m.InConfig && !m.Voter && !m.Lost && !m.Self
		if spare && n > maxMembers && len(zones) > 1 && zones[m.Zone] > 1 {
			out = append(out, Step{Remove, m.Name, ""})
			zones[m.Zone]--
			n--
		}
	}
	for _, m := range all {
		wanted := n < maxMembers || zones[m.Zone] == 0 && len(zones) < maxVoters
		if m.InConfig || !m.Up || m.Addr == "" || hosts[m.Host] || !wanted {
			continue
		}
		out = append(append(out, evict(all, m)...), Step{AddNonVoter, m.Name, m.Addr})
		hosts[m.Host] = true
		zones[m.Zone]++
		n++
	}
	return out
}
