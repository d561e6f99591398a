package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"text/tabwriter"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// simOptions are the assumptions of a simulation, all of which it prints.
type simOptions struct {
	servers   int
	seed      uint64
	diskRate  float64 // failures of a disk a year
	hostRate  float64 // losses of a host with all of its disks a year
	bandwidth float64 // bytes a second that one disk takes while its shards are rebuilt
	notice    float64 // hours until a loss is declared and rebuilding begins
	full      float64 // mean share of the disks that is in use
	losses    float64 // wanted in the simulation that checks the estimate
}

// Backblaze reports an annual failure rate of 1.57 % for its 300,000 disks in 2024:
// https://www.backblaze.com/blog/backblaze-drive-stats-for-2024/. There is no such source for whole
// hosts, whose disks are lost with them.
var simDefaults = simOptions{
	servers: 10_000, seed: 1, diskRate: 0.0157, hostRate: 0.01, bandwidth: 50e6, notice: 24, full: 0.7, losses: 400,
}

func simCommand() *cobra.Command {
	o := simDefaults
	cmd := &cobra.Command{
		Use:   "sim",
		Short: "Simulate thousands of chunk servers: balance, repair and loss of data",
		Long: `Simulate thousands of chunk servers on hosts, racks and zones of unequal sizes. Placement groups are made by package
conscience, as the metadata's leader does. It needs no node.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return simulate(cmd.Context(), &o, cmd.OutOrStdout()) },
	}
	f := cmd.Flags()
	f.IntVar(&o.servers, "servers", o.servers, "chunk servers: disks")
	f.Uint64Var(&o.seed, "seed", o.seed, "of all random numbers")
	f.Float64Var(&o.diskRate, "disk-failures", o.diskRate, "failures of a disk a year")
	f.Float64Var(&o.hostRate, "host-failures", o.hostRate, "losses of a host with all its disks a year")
	f.Float64Var(&o.bandwidth, "bandwidth", o.bandwidth, "bytes a second that one disk takes while its shards are rebuilt")
	f.Float64Var(&o.notice, "notice", o.notice, "hours until a lost disk is declared lost")
	f.Float64Var(&o.full, "full", o.full, "mean share of the disks that is in use")
	return cmd
}

func (o *simOptions) validate() error {
	if o.servers < 12 || o.diskRate <= 0 || o.hostRate < 0 || o.bandwidth <= 0 || o.notice < 0 ||
		o.full <= 0 || o.full >= 1 {
		return fmt.Errorf("need at least 12 servers, positive rates and --full between 0 and 1; see --help")
	}
	return nil
}

const hoursPerYear = 24 * 365.25

func simulate(ctx context.Context, o *simOptions, out io.Writer) error {
	if err := o.validate(); err != nil {
		return err
	}
	servers, hosts := simServers(o.servers, rand.New(rand.NewPCG(o.seed, 0)))
	var capacity uint64
	for i := range servers {
		capacity += servers[i].Size
	}
	fmt.Fprintf(out, `%s disks of 4 to 16 TB, %s in all, on %s hosts, %.0f %% full on average (seed %d)
failures a year: %.2f %% of disks (Backblaze Drive Stats 2024: 1.57 %%), %.2f %% of hosts with all their disks (assumed)
a lost disk is declared after %.0f hours; then each disk that replaces it in a group takes %s/s

`, humanize.Comma(int64(o.servers)), humanize.SIWithDigits(float64(capacity), 1, "B"), humanize.Comma(int64(len(hosts))),
		100*o.full, o.seed, 100*o.diskRate, 100*o.hostRate, o.notice, humanize.SI(o.bandwidth, "B"))
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "SCHEME\tGROUPS\tFULLEST / MEAN\tREBUILT A DAY\tREAD FOR IT\tLOSS IN A YEAR\tYEARS TO THE FIRST\tCHECK")
	policy := conscience.PolicyFor(len(servers), len(hosts))
	for _, scheme := range []fs.Scheme{{K: 1, M: 1}, {K: 2, M: 1}, {K: 4, M: 2}, {K: 8, M: 3}} {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		c, err := newSimCluster(o, servers, hosts, scheme)
		if err != nil {
			return err
		}
		rate, check := c.lossRate(1), c.check(o)
		name := fmt.Sprintf("%d+%d", scheme.K, scheme.M)
		if scheme == policy {
			name += " *"
		}
		rebuilt := c.rebuiltADay()
		fmt.Fprintf(w, "%s\t%s\t%.2f\t%s\t%s\t%s\t%s\t%s\n",
			name, humanize.Comma(int64(len(c.groups))), c.balance(), humanize.SIWithDigits(rebuilt, 1, "B"),
			humanize.SIWithDigits(rebuilt*float64(scheme.K), 1, "B"), probability(-math.Expm1(-rate)), years(1/rate), check)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(out, `
* is what wakefs chooses for so many. A loss is that of any stripe. Its rate is a closed form: how often more members of a group than may be are
down at once, with disks and hosts failing independently of each other, summed over all groups. CHECK simulates the same groups event by event with
failures so many times as frequent, and compares the losses seen with those that the closed form expects there. Power cuts, bad batches and
mistakes are not in it.`)
	return nil
}

func probability(p float64) string {
	if p >= 0.001 {
		return fmt.Sprintf("%.2g %%", 100*p)
	}
	return fmt.Sprintf("%.1e", p)
}

func years(y float64) string {
	if y < 10 {
		return fmt.Sprintf("%.2g", y)
	}
	return humanize.Comma(int64(math.Round(y)))
}

// simServers makes disks on hosts, racks and zones of unequal sizes. It returns them by host, too.
func simServers(n int, rng *rand.Rand) (servers []conscience.Candidate, hosts [][]int) {
	zone, rack := 0, 0
	for racksLeft, hostsLeft := 0, 0; len(servers) < n; hostsLeft-- {
		if hostsLeft == 0 {
			if racksLeft == 0 {
				zone, racksLeft = zone+1, 10+rng.IntN(40)
			}
			rack, racksLeft, hostsLeft = rack+1, racksLeft-1, 4+rng.IntN(13)
		}
		var host []int
		size := uint64(4e12) << rng.IntN(3) // the disks of a host were bought together
		for range min(4+rng.IntN(9), n-len(servers)) {
			id := len(servers)
			st := fs.ServerStatus{ID: fs.ServerID(id + 1), Capacity: size, Free: size, CPUIdle: 1}
			domain := fmt.Sprintf("zone%d/rack%d/host%d/disk%d", zone, rack, len(hosts), id)
			servers = append(servers, conscience.Candidate{
				Info: fs.ServerInfo{ID: st.ID, Domain: domain}, Score: conscience.Score(st), Size: size,
			})
			host = append(host, id)
		}
		hosts = append(hosts, host)
	}
	return servers, hosts
}

// simCluster is the placement groups of one scheme, filled with data.
type simCluster struct {
	o       *simOptions
	scheme  fs.Scheme
	servers []conscience.Candidate
	hosts   [][]int // servers
	hostOf  []int   // of each server
	groups  []simGroup
	in      [][]int32 // groups of each server
	used    []float64 // bytes of each server
}

type simGroup struct {
	members []int
	shard   float64 // bytes on each member
	repair  float64 // hours until a lost member's shards are back
}

func newSimCluster(o *simOptions, servers []conscience.Candidate, hosts [][]int, scheme fs.Scheme) (*simCluster, error) {
	c := &simCluster{
		o: o, scheme: scheme, servers: servers, hosts: hosts, hostOf: make([]int, len(servers)),
		in: make([][]int32, len(servers)), used: make([]float64, len(servers)),
	}
	for h, list := range hosts {
		for _, s := range list {
			c.hostOf[s] = h
		}
	}
	rng := rand.New(rand.NewPCG(o.seed, uint64(scheme.Shards())))
	groups := conscience.NewGroups(servers, scheme, nil)
	add := func(keep ...fs.ServerID) error {
		members, err := groups.Draw(rng, keep...)
		if err != nil {
			return err
		}
		groups.Add(members)
		var g simGroup
		for _, m := range members {
			s := int(m) - 1
			g.members = append(g.members, s)
			c.in[s] = append(c.in[s], int32(len(c.groups)))
		}
		c.groups = append(c.groups, g)
		return nil
	}
	for len(c.groups) < conscience.GroupsFor(len(servers), scheme) {
		if err := add(); err != nil {
			return nil, err
		}
	}
	for i := range servers { // like the leader, use every server
		if !groups.Has(servers[i].Info.ID) {
			if err := add(servers[i].Info.ID); err != nil {
				return nil, err
			}
		}
	}
	return c, c.fill()
}

// fillSteps is how often the groups' weights are recomputed while the disks fill.
const fillSteps = 200

// fill writes until the disks reach the wanted mean use. Each group gets a share by its weight.
func (c *simCluster) fill() error {
	var capacity float64
	for i := range c.servers {
		capacity += float64(c.servers[i].Size)
	}
	step := capacity * c.o.full / fillSteps / float64(c.scheme.Shards())
	weights := make([]float64, len(c.groups))
	scores := make([]float64, c.scheme.Shards())
	for done := range fillSteps {
		total := 0.0
		for i := range c.groups {
			for j, s := range c.groups[i].members {
				size := c.servers[s].Size
				scores[j] = conscience.Score(fs.ServerStatus{Capacity: size,
					Free: size - min(size, uint64(c.used[s])), CPUIdle: 1})
			}
			weights[i] = conscience.Weight(scores)
			total += weights[i]
		}
		if total == 0 {
			return fmt.Errorf("with %d+%d every group has a full disk when %.0f %% are in use: try a smaller --full",
				c.scheme.K, c.scheme.M, 100*c.o.full*float64(done)/fillSteps)
		}
		for i := range c.groups {
			g := &c.groups[i]
			add := step * weights[i] / total
			g.shard += add
			for _, s := range g.members {
				c.used[s] += add
			}
		}
	}
	for i := range c.groups {
		c.groups[i].repair = c.o.notice + c.groups[i].shard/c.o.bandwidth/3600
	}
	return nil
}

// balance is how full the fullest disk is against the mean.
func (c *simCluster) balance() float64 {
	var used, capacity, fullest float64
	for i, u := range c.used {
		size := float64(c.servers[i].Size)
		used, capacity, fullest = used+u, capacity+size, max(fullest, u/size)
	}
	return fullest / (used / capacity)
}

// rebuiltADay is how many bytes of shards are lost and made again.
func (c *simCluster) rebuiltADay() float64 {
	var used float64
	for _, u := range c.used {
		used += u
	}
	return used * (c.o.diskRate + c.o.hostRate) / hoursPerYear * 24
}

// byHost is how many members a group has on each host.
func (c *simCluster) byHost(g *simGroup) (counts []int) {
	at := map[int]int{}
	for _, s := range g.members {
		h := c.hostOf[s]
		if _, ok := at[h]; !ok {
			at[h] = len(counts)
			counts = append(counts, 0)
		}
		counts[at[h]]++
	}
	return counts
}

// lossRate returns how often per year some group has more members down than its parity covers, with
// all failure rates multiplied by times. Members are down for their repair time, independently
// except for sharing a host. The share of time with k members down is thus a product over hosts,
// and the rate is that of the failures that are then one too many. Only the mean repair time
// matters.
func (c *simCluster) lossRate(times float64) float64 {
	disk, host := c.o.diskRate*times, c.o.hostRate*times
	sum := 0.0
	for i := range c.groups {
		g := &c.groups[i]
		// The downtime share of something with exponential uptimes and a fixed repair time.
		down := func(rate float64) float64 { x := rate * g.repair / hoursPerYear; return x / (1 + x) }
		counts := c.byHost(g)
		for h, n := range counts {
			others := []float64{1} // others[k]: k members on other hosts are down
			for o, m := range counts {
				if o != h {
					others = convolve(others, onHost(m, down(disk), down(host)))
				}
			}
			for own, p := range binomial(n, down(disk)) { // of this host, which is up
				p *= 1 - down(host)
				for k, q := range others {
					if own+k > int(c.scheme.M) {
						continue
					}
					if own+k == int(c.scheme.M) {
						sum += p * q * float64(n-own) * disk
					}
					if n+k > int(c.scheme.M) {
						sum += p * q * host
					}
				}
			}
		}
	}
	return sum
}

// onHost returns the probabilities that 0, 1, … of a host's n members are down.
func onHost(n int, disk, host float64) []float64 {
	out := binomial(n, disk)
	for i := range out {
		out[i] *= 1 - host
	}
	out[n] += host
	return out
}

func binomial(n int, p float64) []float64 {
	out := []float64{1}
	for range n {
		out = convolve(out, []float64{1 - p, p})
	}
	return out
}

func convolve(a, b []float64) []float64 {
	out := make([]float64, len(a)+len(b)-1)
	for i, x := range a {
		for j, y := range b {
			out[i+j] += x * y
		}
	}
	return out
}

// simCheck is the result of a simulation at raised failure rates.
type simCheck struct {
	times    float64 // factor on the failure rates
	years    float64
	seen     int     // losses of groups
	events   int     // failures that made at least one
	expected float64 // by the closed form
}

func (s simCheck) String() string {
	return fmt.Sprintf("%s× failures: %d seen, %.0f expected", humanize.Comma(int64(s.times)), s.seen, s.expected)
}

// simFailures bounds the failures that a check plays, each in one group.
const simFailures = 400_000

// simDown caps a disk's downtime share in a check. Beyond it, small clusters are down all at once
// and never see enough losses.
const simDown = 0.2

// check simulates failures and repairs, at rates high enough to observe losses.
func (c *simCluster) check(o *simOptions) simCheck {
	failures := float64(len(c.groups)*c.scheme.Shards()) * (o.diskRate + o.hostRate) // a year
	var s simCheck
	for s.times = 1; ; s.times *= 2 {
		rate, most := c.lossRate(s.times), simFailures/(failures*s.times)
		s.years = min(o.losses/rate, most)
		s.expected = rate * s.years
		if s.years < most || 2*s.times*(o.diskRate+o.hostRate)*c.groups[0].repair > simDown*hoursPerYear {
			break
		}
	}
	c.play(&s, cmp.Or(o.seed, 1))
	return s
}

// play simulates s.years of failures. A lost member is down until an identical disk has its shards;
// until then neither that disk nor its host can fail again.
func (c *simCluster) play(s *simCheck, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 99))
	diskRate, hostRate := float64(len(c.servers))*c.o.diskRate*s.times/hoursPerYear,
		float64(len(c.hosts))*c.o.hostRate*s.times/hoursPerYear
	diskUntil := make([]map[int32]float64, len(c.servers)) // by group, when it is back
	hostUntil := make([]map[int32]float64, len(c.hosts))
	isDown := func(server int, g int32, now float64) bool {
		return diskUntil[server][g] > now || hostUntil[c.hostOf[server]][g] > now
	}
	down := func(g int32, now float64) (n int) {
		for _, m := range c.groups[g].members {
			if isDown(m, g, now) {
				n++
			}
		}
		return n
	}
	fail := func(until map[int32]float64, g int32, now float64) bool {
		if until[g] > now {
			return false
		}
		before := down(g, now)
		until[g] = now + c.groups[g].repair
		lost := before <= int(c.scheme.M) && down(g, now) > int(c.scheme.M)
		if lost {
			s.seen++
		}
		return lost
	}
	for now := 0.0; ; {
		now += rng.ExpFloat64() / (diskRate + hostRate)
		if now > s.years*hoursPerYear {
			return
		}
		any := false
		if rng.Float64()*(diskRate+hostRate) < diskRate {
			d := rng.IntN(len(c.servers))
			if diskUntil[d] == nil {
				diskUntil[d] = map[int32]float64{}
			}
			for _, g := range c.in[d] {
				if hostUntil[c.hostOf[d]][g] <= now {
					any = fail(diskUntil[d], g, now) || any
				}
			}
		} else {
			h := rng.IntN(len(c.hosts))
			if hostUntil[h] == nil {
				hostUntil[h] = map[int32]float64{}
			}
			for _, d := range c.hosts[h] {
				for _, g := range c.in[d] {
					any = fail(hostUntil[h], g, now) || any
				}
			}
		}
		if any {
			s.events++
		}
	}
}
