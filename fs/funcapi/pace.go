package funcapi

import "time"

// Pace holds a function's statistics from the calls that this node has dispatched.
type Pace struct {
	Rate   float64       `json:"rate"`        // calls per second, over the last minute
	Calls  int           `json:"calls"`       // number of recent calls behind the quantiles
	P50    time.Duration `json:"p50_ns"`      // median duration of a call
	P99    time.Duration `json:"p99_ns"`      // 99th percentile of the same
	Wake50 time.Duration `json:"wake_p50_ns"` // median time from an event to its first attempt
	Wake99 time.Duration `json:"wake_p99_ns"` // 99th percentile of the same
	Used   Used          `json:"used"`        // since the node started
	Last   string        `json:"last"`        // result of the last call
	LastAt time.Time     `json:"last_at,omitzero"`
	Cold   ColdCause     `json:"cold,omitempty"` // of the last call
}

// Used holds the totals of a function's calls.
type Used struct {
	Calls map[string]uint64 `json:"calls"` // by result
	CPU   time.Duration     `json:"cpu_ns"`
	Wall  time.Duration     `json:"wall_ns"`
	Woken uint64            `json:"woken"` // first attempts
	// total time from the events to their first attempts
	Wake    time.Duration `json:"wake_ns"`
	Read    int64         `json:"read"`    // bytes
	Written int64         `json:"written"` // bytes
	Ops     int64         `json:"ops"`     // operations on files
	// in a cluster: bytes read from the executing node's disks
	ReadNear int64 `json:"read_near_bytes,omitempty"`
	// in a cluster: bytes read from other nodes
	ReadFar int64 `json:"read_far_bytes,omitempty"`
	// runs repeated because their reads conflicted
	Conflicts uint64 `json:"conflicts"`
}

// A ColdCause says why a script that asks for a warm start has made its imports anew.
type ColdCause string

// The causes.
const (
	ColdNetwork ColdCause = "network"
	ColdScratch ColdCause = "scratch"
	ColdTmp     ColdCause = "tmp"
	ColdImports ColdCause = "imports"
	ColdMemory  ColdCause = "memory"
)

// Text follows "because".
func (c ColdCause) Text() string {
	switch c {
	case ColdNetwork:
		return "the function uses the network"
	case ColdScratch:
		return "the function has scratch space"
	case ColdTmp:
		return "the function reads a path below the machine's /tmp"
	case ColdImports:
		return "its imports cannot be forked"
	case ColdMemory:
		return "the node has too little memory to keep the imports of all warm functions"
	}
	return string(c)
}
