package protection

import (
	"slices"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// shardSlack is more than a disk needs to store a shard besides its bytes.
const shardSlack = 64 << 10

// Takes reports whether a disk with so many free bytes takes a shard of a scheme's largest stripe.
func Takes(free uint64, s fs.Scheme) bool { return free >= uint64(s.ShardLen(fs.MaxStripe))+shardSlack }

// IsFull reports whether a disk with so many free bytes may refuse a shard.
func IsFull(free uint64) bool { return !Takes(free, fs.Scheme{K: 1}) }

// ForWrites returns those of the working disks whose number decides what new data must survive, and
// that tolerance. down lists the failed disks that are not known to be full.
//
// Full disks count, so that a lack of space alone never lowers the tolerance: writes fail instead.
// They do not count if writes would go on but for the failed disks, because a failure must not stop
// writes that the other disks have room for.
func ForWrites(
	p fs.Protection, working []conscience.Candidate, down []fs.ServerInfo,
) ([]conscience.Candidate, fs.Tolerance) {
	owed := Target(p, infos(working))
	roomy := slices.DeleteFunc(slices.Clone(working), func(c conscience.Candidate) bool { return IsFull(c.Free) })
	possible := Target(p, infos(roomy))

	stoppedByFailure := !possible.Covers(owed) && Target(p, append(infos(roomy), down...)).Covers(owed)
	if stoppedByFailure && len(roomy) > 0 {
		return roomy, possible
	}
	return working, owed
}

func infos(disks []conscience.Candidate) (servers []fs.ServerInfo) {
	for i := range disks {
		servers = append(servers, disks[i].Info)
	}
	return servers
}

// down returns the disks that have failed, and are expected back.
func down(m *fs.ClusterMap) (servers []fs.ServerInfo) {
	for i, s := range m.Servers {
		if i < len(m.Status) && m.Status[i].Failed != "" && !s.Lost && !s.Draining {
			servers = append(servers, s)
		}
	}
	return servers
}

// withLost returns a map in which some more disks are lost.
func withLost(m *fs.ClusterMap, isLost func(*fs.ServerInfo) bool) *fs.ClusterMap {
	out := *m
	out.Servers = slices.Clone(m.Servers)
	for i := range out.Servers {
		s := &out.Servers[i]
		s.Lost = s.Lost || isLost(s)
	}
	return &out
}

// A Shortfall is a loss that the stored data survives, but that leaves too little room to protect
// new data, although there is plenty now.
type Shortfall struct {
	Loss fs.Tolerance // one of its fields counts the disks, nodes or zones that are lost
	Free uint64       // the bytes of data that could be written afterwards
	Node string       // the node that needs space
}

// FindShortfall tries the losses that the target covers. Too little is less than a tenth of the
// space that is left, and of what is free now. It finds nothing while a disk is down.
func FindShortfall(m *fs.ClusterMap) (s Shortfall, found bool) {
	isLow := func(st fs.ServerStatus) bool { return st.Failed == "" && (IsFull(st.Free) || st.Free < st.Capacity/10) }
	if len(down(m)) > 0 || !slices.ContainsFunc(m.Status, isLow) {
		return s, false
	}

	now, target := Measure(m).Free, Target(m.Protection, m.Servers)
	for _, kind := range []struct {
		failures *int // of s.Loss
		most     int
		domain   func(*fs.ServerInfo) string
	}{
		{&s.Loss.Zones, target.Zones, (*fs.ServerInfo).Zone},
		{&s.Loss.Nodes, target.Nodes, (*fs.ServerInfo).Node},
		{&s.Loss.Disks, target.Disks, func(s *fs.ServerInfo) string { return s.Domain }},
	} {
		after := m
		for failures := 1; failures <= kind.most; failures++ {
			var space Space
			after, space = worstLoss(after, kind.domain)
			// The disks of an even cluster run out together, which is no news.
			if space.Free < now/4 && (space.Free < min(space.Capacity, now)/10 || IsFull(space.Free)) {
				needy := fullest(working(after, freeBytes), m.Protection)
				*kind.failures, s.Free, s.Node = failures, space.Free, needy.Node()
				return s, true
			}
		}
	}
	return s, false
}

// worstLoss returns the cluster without the domain whose loss leaves the least free space.
func worstLoss(m *fs.ClusterMap, domain func(*fs.ServerInfo) string) (worst *fs.ClusterMap, least Space) {
	tried := map[string]bool{}
	for _, disk := range working(m, freeBytes) {
		name := domain(&disk.Info)
		if tried[name] {
			continue
		}
		tried[name] = true

		after := withLost(m, func(s *fs.ServerInfo) bool { return domain(s) == name })
		if space := Measure(after); worst == nil || space.Free < least.Free {
			worst, least = after, space
		}
	}
	return worst, least
}
