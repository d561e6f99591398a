package mounts

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// Instant is a reading of the monotonic clock, which all processes share, in nanoseconds.
type Instant int64

// Now returns the present Instant.
func Now() Instant {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &now); err != nil {
		panic(err)
	}
	return Instant(now.Nano())
}

func (i Instant) since(earlier Instant) time.Duration { return time.Duration(i - earlier) }

// String returns the time of day, for comparison with the nodes' logs.
func (i Instant) String() string { return time.Now().Add(i.since(Now())).Format("15:04:05.000") }

// A record says what a program was told about one operation.
type record struct {
	Workload     string
	Mount        int
	Step         int
	Began, Ended Instant
	Error        string `json:",omitempty"` // empty if the operation was acknowledged

	File    string `json:",omitempty"` // below Shared
	Refused bool   `json:",omitempty"` // the name or the lock was taken
	Offset  int64  `json:",omitempty"` // at which Data was read or written
	Data    string `json:",omitempty"`
	Pages   int    `json:",omitempty"` // that were scanned, or that the kernel has cached of a log

	// The program believed that it held a lock from Locked to Unlocked.
	Locked, Unlocked Instant `json:",omitempty"`
}

func (r record) acknowledged() bool { return r.Error == "" }

func (r record) took() time.Duration { return r.Ended.since(r.Began) }

// token returns a text of fixed length that no other step of the workload has.
func (r record) token() string { return fmt.Sprintf("m%d-step-%07d", r.Mount, r.Step) }

func (r record) String() string {
	return fmt.Sprintf("step %d of mount %d on %q (%v to %v)", r.Step, r.Mount, r.File, r.Began, r.Ended)
}

func (c *Config) recordsOf(mount int) string {
	return filepath.Join(c.Dir, fmt.Sprintf("records%d.jsonl", mount))
}

func readRecords(path string) ([]record, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var records []record
	for lines := json.NewDecoder(f); lines.More(); {
		var r record
		if err := lines.Decode(&r); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		records = append(records, r)
	}
	return records, nil
}

// acknowledgedByFile groups the operations that have succeeded.
func acknowledgedByFile(records []record) map[string][]record {
	files := make(map[string][]record)
	for _, r := range records {
		if r.acknowledged() {
			files[r.File] = append(files[r.File], r)
		}
	}
	return files
}
