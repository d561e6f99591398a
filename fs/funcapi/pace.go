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
	Cold   string        `json:"cold,omitempty"` // that of the last call; see Entry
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
