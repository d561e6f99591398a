package protection

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// mapOf returns a map with one group over the first disks. Each word of disks is a disk: the letter
// of its node, then "?" if it is unreachable, "!" if it is lost, or "-" if it is draining.
func mapOf(scheme fs.Scheme, disks string) (m fs.ClusterMap) {
	g := fs.PG{ID: 1, Scheme: scheme}
	for i, word := range strings.Fields(disks) {
		id := fs.ServerID(i + 1)
		m.Servers = append(m.Servers, fs.ServerInfo{
			ID: id, Domain: fmt.Sprintf("%c/%d", word[0], i), Lost: word[1:] == "!", Draining: word[1:] == "-",
		})
		m.Status = append(m.Status, fs.ServerStatus{ID: id})
		if word[1:] == "?" {
			m.Status[i].Failed = "silent"
		}
		if i < scheme.Shards() {
			g.Members = append(g.Members, id)
		}
	}
	m.PGs = []fs.PG{g}
	return m
}

// findings lists the fields of a report that are set.
func findings(r Report) string {
	var found []string
	for name, is := range map[string]bool{
		"lost": r.Lost.Bytes > 0, "unreadable": r.Unreadable.Bytes > 0, "needed": r.Needed.Bytes > 0,
		"below": r.Below.Bytes > 0, "exposed": r.Exposed.Bytes > 0, "misplaced": r.Misplaced.Bytes > 0,
		"writes-below": r.WritesBelow, "single-copy": r.SingleCopy,
	} {
		if is {
			found = append(found, name)
		}
	}
	slices.Sort(found)
	return strings.Join(found, " ")
}

var plain, mirror, parity = fs.Scheme{K: 1}, fs.Scheme{K: 1, M: 1}, fs.Scheme{K: 2, M: 1}

func TestAssess(t *testing.T) {
	wide := fs.Scheme{K: 4, M: 2}
	for _, c := range []struct {
		scheme  fs.Scheme
		disks   string
		missing uint32
		without []fs.ServerID
		want    string
	}{
		{plain, "a", 0, nil, ""},
		{plain, "a?", 0, nil, "unreadable"},
		{plain, "a a", 0, nil, "below exposed misplaced"},
		{mirror, "a b", 0, nil, ""},
		{mirror, "a a b", 0, nil, "below exposed misplaced"},
		{mirror, "a a b-", 0, nil, ""},
		{mirror, "a b?", 0b10, nil, "below exposed"},
		{parity, "a a a", 0, nil, ""},
		{parity, "a a a b", 0, nil, "below exposed misplaced"},
		{parity, "a a a b?", 0, nil, "below exposed misplaced"}, // an outage does not lower the target
		{parity, "a b c", 0b001, nil, "below exposed"},
		{parity, "a b c?", 0b001, nil, "unreadable"},
		{parity, "a b c", 0b011, nil, "lost unreadable"},
		{parity, "a b! c!", 0, nil, "lost unreadable"},
		{parity, "a b c", 0, []fs.ServerID{2}, "below exposed"},
		{parity, "a b c?", 0, []fs.ServerID{2}, "needed unreadable"},
		{parity, "a b? c? d", 0, []fs.ServerID{4}, "unreadable"},
		{wide, "a a b b c c", 0, nil, ""},
		{wide, "a a a b b b", 0, nil, "below exposed misplaced"},
		{wide, "a a b b c c?", 0, nil, "below exposed"},
		{wide, "a b c d e f?", 0, nil, ""},
	} {
		m := mapOf(c.scheme, c.disks)
		census := []fs.CensusRow{{PG: 1, Missing: c.missing, Stripes: 1, Bytes: 10}}
		if got := findings(Assess(&m, census, c.without...)); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestAssessNewData(t *testing.T) {
	for _, c := range []struct {
		scheme      fs.Scheme
		disks, want string
	}{
		{plain, "a", ""},
		{plain, "a a", "single-copy writes-below"},
		{mirror, "a b?", "single-copy"},
		{parity, "a a a b", "writes-below"},
	} {
		m := mapOf(c.scheme, c.disks)
		m.PGs[0].Writable, m.PGs[0].Weight = true, 1
		if got := findings(Assess(&m, nil)); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

// TestToleranceIsExact compares the report with the outcome of every combination of failures.
func TestToleranceIsExact(t *testing.T) {
	rng := testkit.Rand(t)
	for range 500 {
		pg := fs.PG{ID: 1, Scheme: fs.Scheme{K: uint8(1 + rng.IntN(4)), M: uint8(rng.IntN(5))}}
		var m fs.ClusterMap
		var disk, node, zone []int // of each member
		for i := range pg.Scheme.Shards() {
			n := rng.IntN(8)
			disk, node, zone = append(disk, i), append(node, n), append(zone, n/2)
			m.Servers = append(m.Servers, fs.ServerInfo{ID: fs.ServerID(i + 1), Domain: fmt.Sprintf("z%d/n%d/%d", n/2, n, i)})
			pg.Members = append(pg.Members, fs.ServerID(i+1))
		}
		m.PGs = []fs.PG{pg}
		missing := uint32(0)
		for range rng.IntN(int(pg.Scheme.M) + 1) {
			missing |= 1 << rng.IntN(len(disk))
		}
		survives := func(domain []int) int {
			fatal := 8
			for dead := range uint(1 << 8) {
				left := 0
				for i, d := range domain {
					if dead&(1<<d) == 0 && missing&(1<<i) == 0 {
						left++
					}
				}
				if left < int(pg.Scheme.K) {
					fatal = min(fatal, bits.OnesCount(dead))
				}
			}
			return fatal - 1
		}
		want := fs.Tolerance{Disks: survives(disk), Nodes: survives(node), Zones: survives(zone)}
		got := Assess(&m, []fs.CensusRow{{PG: 1, Missing: missing, Stripes: 1}})
		if got.Survives != want || (len(got.Critical) > 0) != (want.Nodes == 0) {
			t.Fatalf("%v on nodes %v, missing %b: got %+v, want %+v", pg.Scheme, node, missing, got, want)
		}
	}
}
