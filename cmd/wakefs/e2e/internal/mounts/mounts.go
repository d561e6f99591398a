// Package mounts has the programs and the judge of a campaign of faults against several mounts.
//
// Each mount has Agents: processes that together run one worker for each workload. A worker repeats
// its step at a slow pace, and records each outcome on the local disk. Judge compares the records
// with a copy of the final files. It asks wakefs nothing.
//
// Slow workers are seldom in a critical section by chance, so faults are aimed. An agent stops its
// workers where they have the most to lose, claims some names, and signals the victim itself as
// soon as the last claim returns.
//
// Each kind of workload has a file with its steps and its judge.
package mounts

import (
	"path/filepath"
	"slices"
	"time"
)

// A cluster has Count mounts. All but the last, Remote, belong to nodes.
const (
	Count  = 4
	Remote = Count - 1
)

// A program is one of the agents of a mount. A process that loses a lock may write nothing else, so
// the workloads that compete for locks are kept apart from the others.
type program int

const (
	mainProgram program = iota
	counterProgram
	databaseProgram
)

// Agents is their number in a cluster. Agent i runs on mount i % Count, and the first Count agents
// are the main programs.
const Agents = int(databaseProgram+1) * Count

// minSilence is a lower bound on how long a mount is cut off before it loses a lock. The leader
// waits 30 s, but counts from the last message, which may have come some seconds before the fault.
const minSilence = 25 * time.Second

// Config describes a cluster to its agents and its judge.
type Config struct {
	Dir      string // on the local disk, for the records and the final files
	Mounts   [Count]string
	Earlier  [Count]bool // which mounts run the previous release
	Postgres []string    // the psql command for a server on the first mount, if there is one
	Seed     uint64
	Patience time.Duration // how long an agent waits for its workers
	Timed    bool          // the machine is fast enough that long waits count as failures
}

// Shared is the directory on the mounts that has the files to be judged.
const Shared = "work"

// Final returns where the judge expects the copy of Shared, or of a file in it.
func (c *Config) Final(elem ...string) string {
	return filepath.Join(c.Dir, "final", filepath.Join(elem...))
}

// A workload is a kind of program, and the promise that wakefs makes to it.
type workload struct {
	name string
	runs func(c *Config, mount int) bool // nil for all mounts
	in   program

	// start prepares a worker. It is nil if the workload acts only when the agent is called.
	start   func(*worker) (step, error)
	pace    time.Duration // the mean pause between steps
	holds   bool          // its steps call worker.hold
	follows bool          // it takes one more step when the workers of all mounts have stopped

	// judge gets the workload's records, in the order in which they began.
	judge func(*trial, []record)
	// excuses reports whether an operation was allowed to fail. If it is nil, none is.
	excuses func(*trial, record) bool
}

func (w *workload) runsOn(c *Config, mount int) bool { return w.runs == nil || w.runs(c, mount) }

// A step makes one operation, and adds to its record what the judge needs.
type step func(*record) error

// workloads returns all workloads. PostgreSQL's is the first, because it starts a process, which
// would get a copy of the others' descriptors.
func workloads() []workload {
	paced := []workload{
		postgres, flockCounter, fcntlCounter, burstCounter, lockProbe, sqliteJournal, sqliteWAL,
		appender, follower(0), follower(1), scanner, temporary, bystander, imageWriter, imageReader,
	}
	return slices.Concat(paced, claimWorkloads(), []workload{quota})
}
