package placement

import (
	"math"
	"time"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// Scores change from second to second, and each change of a group is a Tx. So the scheme and the
// members of the writable groups follow each server's standing: its score, smoothed, and held until
// the proportions among the servers have changed.

const (
	// fitnessTime is the time constant with which a server's fitness follows its reports.
	fitnessTime = 30 * time.Second
	// standingDrift is the factor by which the proportions may change before the standings do.
	standingDrift = 1.25
)

// fitnessLocked returns a working server's smoothed score, without the term for its free space.
// First reports are taken under unequal loads, so a newcomer begins like the others.
func (p *Placer) fitnessLocked(s fs.ServerStatus, now time.Time) float64 {
	s.Free = s.Capacity
	present := conscience.Score(s)
	if old := p.reports[s.ID]; old.fitness > 0 {
		kept := math.Exp(-now.Sub(old.at).Seconds() / fitnessTime.Seconds())
		return present + (old.fitness-present)*kept
	}

	sum, known := 0.0, 0.0
	for id, r := range p.reports {
		if r.fitness > 0 && p.alikeLocked(id, s.ID) {
			sum += r.fitness
			known++
		}
	}
	if known == 0 {
		return present
	}
	return sum / known
}

// standingsLocked returns the standing of each server that has a score. The result is immutable.
func (p *Placer) standingsLocked(servers []conscience.Candidate) map[fs.ServerID]float64 {
	present := map[fs.ServerID]float64{}
	least, most := math.Inf(1), 0.0 // of the changes
	for _, c := range servers {
		if c.Score == 0 {
			continue
		}
		id := c.Info.ID
		present[id] = max(p.reports[id].fitness*float64(c.Free)/float64(max(c.Size, 1)), 1)
		change := p.standings[id] / present[id]
		least, most = min(least, change), max(most, change)
	}

	if least == 0 || most > standingDrift*least {
		p.standings = present
	}
	return p.standings
}

// byStanding returns servers with their standings as their scores.
func (c *cluster) byStanding(servers []conscience.Candidate) []conscience.Candidate {
	out := make([]conscience.Candidate, len(servers))
	for i, s := range servers {
		if standing, known := c.standings[s.Info.ID]; known {
			s.Score = standing
		}
		out[i] = s
	}
	return out
}
