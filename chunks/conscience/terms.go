package conscience

import "github.com/wakefs/wakefs/fs"

// Term is one factor of a score.
type Term uint8

// The terms. The last two come from a server's history, the others from its latest status.
const (
	Works    Term = iota // 0 if the server failed, else 1
	Space                // fraction of the disk that is free
	Idle                 // fraction of the node's CPU time that is idle
	Latency              // latency of a durable write
	Queue                // waiting requests
	Errors               // errors per request
	Silence              // falls while statuses are overdue
	Recovery             // rises slowly after a period with a low score
	nTerms
)

// The half* constants are the values at which a term falls to one half.
const (
	halfLatency = 0.100 // seconds per durable write
	halfQueue   = 64.0  // waiting requests
	halfErrors  = 0.02  // errors per request

	cpuFloor = 0.25 // the Idle term of a node with no idle CPU
)

// Terms holds the value of each Term, from 0 to 1.
type Terms [nTerms]float64

// Score is 100 times the product of the terms.
func (t *Terms) Score() float64 {
	s := 100.0
	for _, term := range t {
		s *= term
	}
	return s
}

func termsOf(st fs.ServerStatus) Terms {
	if st.Failed != "" {
		return failed()
	}
	t := Terms{
		Works:    1,
		Idle:     cpuFloor + (1-cpuFloor)*unit(st.CPUIdle),
		Latency:  half(st.Latency, halfLatency),
		Queue:    half(st.Queue, halfQueue),
		Errors:   half(st.ErrorRate, halfErrors),
		Silence:  1,
		Recovery: 1,
	}
	if st.Capacity > 0 {
		// The term is linear in the free fraction. Sampling by score times size then fills each
		// disk in proportion to its free bytes, so utilization evens out without moving data.
		t[Space] = min(1, float64(st.Free)/float64(st.Capacity))
	}
	return t
}

// failed returns the terms of a failed server. It serves no requests, so its metrics are ignored.
func failed() Terms {
	var t Terms
	for i := range t {
		t[i] = 1
	}
	t[Works] = 0
	return t
}
