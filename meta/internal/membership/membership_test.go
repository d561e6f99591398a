package membership

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// world is a set of nodes and their raft configuration, as Plan sees them.
type world struct {
	all []*Node
}

func (w *world) find(name string) *Node {
	for _, m := range w.all {
		if m.Name == name {
			return m
		}
	}
	return nil
}

func (w *world) voters() []*Node {
	return slices.DeleteFunc(slices.Clone(w.all), func(m *Node) bool { return !m.Voter })
}

// apply carries out a step as raft would.
func (w *world) apply(s Step) error {
	m := w.find(s.Name)
	if m == nil {
		return fmt.Errorf("%v: no such node", s)
	}
	if s.Kind == SetAddress || s.Kind == AddNonVoter {
		for _, o := range w.all {
			if o != m && o.InConfig && o.ConfigAddr == s.Addr {
				return fmt.Errorf("%v: %s has that address", s, o.Name)
			}
		}
		m.ConfigAddr = s.Addr
	}
	switch s.Kind {
	case AddNonVoter:
		m.InConfig, m.Voter = true, false
	case Promote:
		m.Voter = true
	case Demote:
		m.Voter = false
	case Remove:
		if m.Voter {
			return fmt.Errorf("%v: the node still votes", s)
		}
		m.InConfig, m.ConfigAddr = false, ""
	}
	return nil
}

func (w *world) String() string {
	var b strings.Builder
	for _, m := range w.all {
		fmt.Fprintf(&b, "\n%+v", *m)
	}
	return b.String()
}

// converge applies Plan until it returns nothing, and returns all steps. It checks that each step
// leaves a reachable quorum.
func (w *world) converge(t *testing.T) (all []Step) {
	t.Helper()
	for range 20 {
		steps := Plan(w.all)
		if len(steps) == 0 {
			return all
		}
		for _, s := range steps {
			before := w.String()
			if err := w.apply(s); err != nil {
				t.Fatalf("%v, with%s", err, before)
			}
			if faultTolerance(w.voters()) < 0 {
				t.Fatalf("%v ends the quorum, with%s", s, before)
			}
			all = append(all, s)
		}
		for _, m := range w.all { // new members catch up
			m.Ready = m.InConfig && m.Up
		}
	}
	t.Fatalf("the plan does not converge: %v%s", all, w)
	return nil
}

// TestPlan checks which nodes vote in typical situations.
func TestPlan(t *testing.T) {
	node := func(name string) *Node {
		return &Node{Name: name, Addr: name + ":1", Host: name, Listed: true, Up: true}
	}
	founder := func() *Node {
		m := node("a")
		m.Self, m.InConfig, m.Voter, m.Ready, m.ConfigAddr = true, true, true, true, m.Addr
		return m
	}
	voter := func(name string) *Node {
		m := node(name)
		m.InConfig, m.Voter, m.Ready, m.ConfigAddr = true, true, true, m.Addr
		return m
	}
	lost := func(m *Node) *Node { m.Up, m.Ready, m.Lost = false, false, true; return m }
	for _, c := range []struct {
		name  string
		nodes []*Node
		want  string // names of the voters
	}{
		{"alone", []*Node{founder()}, "a"},
		{"two nodes have one voter", []*Node{founder(), node("b")}, "a"},
		{"three", []*Node{founder(), node("b"), node("c")}, "abc"},
		{"four nodes have three voters", []*Node{founder(), node("b"), node("c"), node("d")}, "abc"},
		{"five", []*Node{founder(), node("b"), node("c"), node("d"), node("e")}, "abcde"},
		{"eight", []*Node{founder(), node("b"), node("c"), node("d"), node("e"), node("f"), node("g"), node("h")}, "abcde"},
		{"one is lost, with no replacement", []*Node{founder(), voter("b"), lost(voter("c"))}, "abc"},
		{"one is lost and is replaced", []*Node{founder(), voter("b"), lost(voter("c")), node("d")}, "abd"},
		{"two of five are lost", []*Node{founder(), voter("b"), voter("c"), lost(voter("d")), lost(voter("e"))}, "abc"},
		{"one of five is lost", []*Node{founder(), voter("b"), voter("c"), voter("d"), lost(voter("e"))}, "abcde"},
		{"a leader died between the first promotion and the second", []*Node{founder(), voter("b")}, "a"},
		{"the same, with a third node", []*Node{founder(), voter("b"), node("c")}, "abc"},
		{
			"one is lost and unlisted",
			[]*Node{founder(), voter("b"), func() *Node { m := lost(voter("c")); m.Listed = false; return m }()},
			"a",
		},
		{"two on one host", []*Node{founder(), node("b"), func() *Node { m := node("c"); m.Host = "b"; return m }()}, "a"},
		{
			"a machine was reinstalled",
			[]*Node{founder(), voter("b"), lost(voter("c")), func() *Node { m := node("d"); m.Addr = "c:1"; return m }()},
			"abd",
		},
		{
			"the only voter is leaving", []*Node{func() *Node { m := founder(); m.Leaving = true; return m }(), node("b")},
			"b",
		},
		{"the only node is leaving", []*Node{func() *Node { m := founder(); m.Leaving = true; return m }()}, "a"},
		{
			"voters are spread over zones",
			[]*Node{founder(), node("b"), node("c"), func() *Node { m := node("d"); m.Zone = "far"; return m }()},
			"abd",
		},
	} {
		w := &world{all: c.nodes}
		steps := w.converge(t)
		got := ""
		for _, m := range w.voters() {
			got += m.Name
		}
		if got != c.want {
			t.Errorf("%s: %s vote, want %s; steps %v", c.name, got, c.want, steps)
		}
	}
}

// TestQuorumSurvivesAZone lets nodes join zone by zone, so that the first zone fills the
// configuration.
func TestQuorumSurvivesAZone(t *testing.T) {
	for zones, voters := range map[string]int{"abc": 3, "aaabc": 3, "aabbc": 5, "aaaaaaabc": 3, "aaabbbc": 5, "aaabbbcde": 5} {
		w := &world{}
		for i, zone := range zones {
			name := fmt.Sprint("n", i)
			m := &Node{Name: name, Addr: name, Host: name, Zone: string(zone), Listed: true, Up: true}
			if i == 0 {
				m.Self, m.InConfig, m.Voter, m.Ready, m.ConfigAddr = true, true, true, true, name
			}
			w.all = append(w.all, m)
			w.converge(t)
		}
		for _, zone := range zones {
			left := slices.DeleteFunc(w.voters(), func(m *Node) bool { return m.Zone == string(zone) })
			if len(w.voters()) != voters || len(left) < Quorum(voters) {
				t.Fatalf("%s: %d of %d voters are outside zone %c:%s", zones, len(left), len(w.voters()), zone, w)
			}
		}
	}
}

// TestPlanUnderRandomChurn has nodes join, fail and change addresses, and checks that fault
// tolerance always returns to its maximum.
func TestPlanUnderRandomChurn(t *testing.T) {
	rng := testkit.Rand(t)
	for range 300 {
		w := randomWorld(rng)
		for range 30 {
			w.randomEvent(rng)
			steps := w.converge(t)
			voters := w.voters()
			hosts := map[string]bool{}
			for _, m := range w.all {
				if m.Up {
					hosts[m.Host] = true
				}
			}
			best := votersFor(len(hosts))
			if w.onlyThreeSurviveAZone() {
				best = min(best, 3)
			}
			if len(voters)%2 == 0 || faultTolerance(voters) < best-Quorum(best) {
				t.Fatalf("%d voters of which %d may fail, on %d hosts that are up; after %v%s", len(voters),
					faultTolerance(voters), len(hosts), steps, w)
			}
		}
	}
}

// onlyThreeSurviveAZone reports whether the voters are in three zones, and the reachable members
// cannot provide five with at most two in a zone.
func (w *world) onlyThreeSurviveAZone() bool {
	members, voting := map[string]int{}, map[string]bool{}
	for _, m := range w.all {
		if m.InConfig && m.Up {
			members[m.Zone]++
		}
		if m.Voter {
			voting[m.Zone] = true
		}
	}
	spread := 0
	for _, n := range members {
		spread += min(n, 2)
	}
	return len(voting) == 3 && spread < 5
}

func randomWorld(rng *rand.Rand) *world {
	w := &world{}
	for i := range 1 + rng.IntN(9) {
		name := fmt.Sprint("n", i)
		m := &Node{
			Name: name, Addr: name, Host: fmt.Sprint("h", rng.IntN(9)), Zone: fmt.Sprint("z", rng.IntN(3)),
			Listed: true, Up: true,
		}
		if i == 0 {
			m.Self, m.InConfig, m.Voter, m.Ready, m.ConfigAddr = true, true, true, true, name
		}
		w.all = append(w.all, m)
	}
	return w
}

// randomEvent applies one random event that preserves the quorum.
func (w *world) randomEvent(rng *rand.Rand) {
	m := w.all[rng.IntN(len(w.all))]
	switch rng.IntN(4) {
	case 0:
		m.Addr = fmt.Sprint(m.Name, ":", rng.IntN(100))
	case 1:
		if m.Self || m.Voter && m.Up && faultTolerance(w.voters()) == 0 {
			return
		}
		m.Up, m.Ready, m.Lost = false, false, true
		m.Listed = rng.IntN(4) > 0
	case 2:
		m.Up, m.Ready, m.Lost, m.Listed = true, m.InConfig, false, true
	case 3: // the leader changes
		if m.Voter && m.Up {
			for _, o := range w.all {
				o.Self = o == m
			}
		}
	}
}
