package admin

import (
	"fmt"
	"time"

	"github.com/dustin/go-humanize"
)

// The states of a disk. They decide whether it receives new data.
const (
	DiskOK       = "ok"       // receives data in proportion to its score
	DiskSlow     = "slow"     // receives none while other disks are much faster
	DiskFull     = "full"     // has no free space
	DiskDraining = "draining" // its shards are moving to other disks
	DiskFailed   = "failed"   // its node reports that it fails requests
	DiskAway     = "away"     // unreachable
)

// The terms of a disk's score.
const (
	TermWorks    = "works"
	TermSpace    = "space"
	TermIdle     = "idle"
	TermLatency  = "latency"
	TermQueue    = "queue"
	TermErrors   = "errors"
	TermSilence  = "silence"
	TermRecovery = "recovery"
)

type (
	// Explained is an element of the response to "explain": a disk's measurements and its score.
	Explained struct {
		ID       uint32     `json:"id"`
		Node     string     `json:"node"` // the node's name
		NodeID   string     `json:"node_id"`
		State    string     `json:"state"`
		Class    string     `json:"class,omitempty"`  // as in ClusterDisk
		Failed   string     `json:"failed,omitempty"` // why it fails requests
		Score    float64    `json:"score"`            // 100 times the product of the terms
		Terms    List[Term] `json:"terms"`
		Capacity uint64     `json:"capacity_bytes"`
		Free     uint64     `json:"free_bytes"`
		CPUIdle  float64    `json:"cpu_idle"` // of the node, 0 to 1
		Latency  float64    `json:"latency_seconds"`
		Queue    float64    `json:"queue"`      // queued requests
		Errors   float64    `json:"error_rate"` // per request
		Silent   float64    `json:"silent_seconds"`
		// For a slow disk, the time of its fastest recent write, and of that of most other disks.
		Pace      float64 `json:"pace_seconds,omitempty"`
		PeersPace float64 `json:"peers_pace_seconds,omitempty"`
		// The same for a disk that is slow at reading.
		ReadPace      float64 `json:"read_pace_seconds,omitempty"`
		PeersReadPace float64 `json:"peers_read_pace_seconds,omitempty"`
	}
	// Term is one factor of a score.
	Term struct {
		Term  string  `json:"term"`
		Worth float64 `json:"worth"`          // 0 to 1
		Help  string  `json:"help,omitempty"` // advice on how to raise it
	}
	// ExplainRequest is the request of "explain".
	ExplainRequest struct {
		What string `json:"what"` // a disk's number, or the name or ID of a node
	}
)

// Measured returns the measurement behind a term of the score, with its unit.
func (d *Explained) Measured(term string) string {
	switch term {
	case TermWorks:
		if d.State == DiskFailed {
			return "no: " + d.Failed
		}
		if d.State == DiskAway {
			return "not known"
		}
		return "yes"
	case TermSpace:
		return fmt.Sprintf("%s of %s free", humanize.IBytes(d.Free), humanize.IBytes(d.Capacity))
	case TermIdle:
		return fmt.Sprintf("%.0f %% of the processors", 100*d.CPUIdle)
	case TermLatency:
		return fmt.Sprintf("%.1f ms for a write", 1e3*d.Latency)
	case TermQueue:
		return fmt.Sprintf("%.1f requests queued", d.Queue)
	case TermErrors:
		return fmt.Sprintf("%.2g %% of requests", 100*d.Errors)
	case TermSilence:
		if d.Silent == 0 && d.State == DiskAway {
			return "no heartbeat since the leader changed"
		}
		return fmt.Sprintf("last heartbeat %v ago", time.Duration(d.Silent*float64(time.Second)).Round(100*time.Millisecond))
	case TermRecovery:
		for _, t := range d.Terms {
			if t.Term == term && t.Worth < 0.995 {
				return "recovering from recent faults"
			}
		}
		return "no recent faults"
	}
	return "-"
}
