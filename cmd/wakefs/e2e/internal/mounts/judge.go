package mounts

import (
	"cmp"
	"fmt"
	"os"
	"slices"
)

// Outage is the time from just before a fault until all workers have recovered from it.
type Outage struct {
	Mount        int
	Began, Ended Instant
	Healed       Instant // when the victim was running and connected again
}

func (o Outage) overlaps(r record) bool { return r.Began < o.Ended && o.Began < r.Ended }

// Verdict is the judgement of one workload.
type Verdict struct {
	Workload     string
	Acknowledged int
	Excused      int // operations that failed, and were allowed to
	// Broken has the evidence against each promise that was broken.
	Broken map[string][]string
}

// A trial arrives at a Verdict.
type trial struct {
	*Config
	Verdict
	outages []Outage
	records map[string][]record // of all workloads
}

// Judge returns a verdict for each workload that the cluster was to run.
func Judge(c *Config, outages []Outage) ([]Verdict, error) {
	var all []record
	for mount := range Count {
		records, err := readRecords(c.recordsOf(mount))
		if err != nil {
			return nil, err
		}
		all = append(all, records...)
	}
	slices.SortFunc(all, func(a, b record) int { return cmp.Compare(a.Began, b.Began) })
	byWorkload := make(map[string][]record)
	for _, r := range all {
		byWorkload[r.Workload] = append(byWorkload[r.Workload], r)
	}
	var verdicts []Verdict
	for _, load := range workloads() {
		if c.runsAnywhere(load) {
			t := &trial{Config: c, outages: outages, records: byWorkload}
			verdicts = append(verdicts, t.judge(load))
		}
	}
	return verdicts, nil
}

func (c *Config) runsAnywhere(load workload) bool {
	for mount := range Count {
		if load.runsOn(c, mount) {
			return true
		}
	}
	return false
}

func (t *trial) judge(load workload) Verdict {
	t.Verdict = Verdict{Workload: load.name, Broken: make(map[string][]string)}
	for _, r := range t.records[load.name] {
		switch {
		case r.Refused:
		case r.acknowledged():
			t.Acknowledged++
		case load.excuses != nil && load.excuses(t, r):
			t.Excused++
		default:
			t.broken("programs see no error", "%v: %s", r, r.Error)
		}
	}
	if t.Acknowledged == 0 {
		t.broken("the workload does something", "no operation was acknowledged")
	}
	if load.judge != nil {
		load.judge(t, t.records[load.name])
	}
	return t.Verdict
}

func (t *trial) broken(promise, format string, args ...any) {
	t.Broken[promise] = append(t.Broken[promise], fmt.Sprintf(format, args...))
}

// content returns a final file, which must exist.
func (t *trial) content(file string) string {
	data, err := os.ReadFile(t.Final(file))
	if err != nil {
		t.broken("files stay", "%v", err)
	}
	return string(data)
}

// struck reports whether an operation met a fault of its own mount.
func (t *trial) struck(r record) bool {
	return slices.ContainsFunc(t.outages, func(o Outage) bool { return o.Mount == r.Mount && o.overlaps(r) })
}

// afterLongSilence reports whether an operation met an outage that may have cost its victim locks.
// A victim needs some time to reconnect, and on a slow machine any time.
func (t *trial) afterLongSilence(r record) bool {
	return slices.ContainsFunc(t.outages, func(o Outage) bool {
		brief := t.Timed && o.Healed.since(o.Began) < minSilence/2
		return !brief && o.overlaps(r) && r.Ended.since(o.Began) >= minSilence
	})
}

// part returns up to length bytes of content, from an offset on.
func part(content string, offset int64, length int) string {
	rest := content[min(int(offset), len(content)):]
	return rest[:min(length, len(rest))]
}
