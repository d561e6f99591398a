package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// sizes says how much each workload does.
type sizes struct {
	stream        int64         // bytes of the sequential file
	randomFile    int64         // bytes of the file for random access
	randomOps     int           // random reads, and writes
	smallFiles    int           // files per thread count
	syncedFiles   int           // files that are created and fsynced one by one
	treeEntries   int           // entries of the source tree to unpack; 0 is all
	walInserts    int           // SQLite transactions in WAL mode
	deleteInserts int           // SQLite transactions with a rollback journal
	latencyEvents int           // files dropped one by one
	invocations   int           // files dropped at once
	drained       int           // events in the backlog that is drained
	deploys       int           // versions saved in a round, and few functions
	backlog       int           // events that wait beside the foreground's work
	passed        int           // files of a nightly job
	parts         int           // of a delivery
	hostile       int           // files for hostile handlers
	foreground    time.Duration // of a measurement of it
	million       int           // events that wait
	many          int           // number of files in the growth step
	looks         int           // of them that are accessed
	smallDisk     int64         // bytes of each disk of the step space
	capacities    int           // how many times that step overwrites them
	jobDivisor    int           // the step main-job has this fraction of its files
	sampleDivisor int           // the step samples has this fraction of its inputs
	jobTimeout    time.Duration // for one of its rows on a peer
	video         time.Duration // length of the one that is transcoded
	settle        time.Duration // pause before memory is measured
	offsite       offsiteSizes
	network       networkSizes
}

var (
	fullSizes = sizes{stream: 1 << 30, randomFile: 256 << 20, randomOps: 5000, smallFiles: 4000, syncedFiles: 1000,
		walInserts: 3000, deleteInserts: 500, latencyEvents: 300, invocations: 5000, drained: 20000, deploys: 20,
		passed: 20_000, parts: 10_000,
		backlog: 100_000, hostile: 300, foreground: 10 * time.Second, million: 1_000_000, many: 1_000_000, looks: 5000,
		smallDisk: 512 << 20, capacities: 10, jobDivisor: 1, jobTimeout: 10 * time.Minute,
		sampleDivisor: 1, video: 30 * time.Second, settle: 3 * time.Second,
		offsite: offsiteSizes{files: 1_000_000, rounds: 30, started: time.Minute, written: 15 * time.Second,
			idle: 35 * time.Second, backlog: 1 << 30},
		network: networkSizes{files: 500, tree: 1000, copied: 100, transactions: 200, reads: 1500, turns: 150,
			rows: 50_000, scans: 10, large: 256 << 20}}
	quickSizes = sizes{stream: 64 << 20, randomFile: 16 << 20, randomOps: 500, smallFiles: 400, syncedFiles: 100,
		treeEntries: 800, walInserts: 200, deleteInserts: 50, latencyEvents: 30, invocations: 300, drained: 1000, deploys: 5,
		passed: 2000, parts: 500,
		backlog: 10_000, hostile: 100, foreground: time.Second, million: 20_000, many: 2 * growthTree, looks: 500,
		smallDisk: 96 << 20, capacities: 1, jobDivisor: 50, jobTimeout: time.Minute,
		sampleDivisor: 128, video: time.Second, settle: 300 * time.Millisecond,
		offsite: offsiteSizes{files: 2000, rounds: 3, idle: time.Second, backlog: 128 << 20},
		network: networkSizes{files: 25, tree: 50, copied: 5, transactions: 20, reads: 100, turns: 20,
			rows: 2000, scans: 2, large: 8 << 20}}
)

// work measures something in an empty directory, whatever filesystem that is on. It may leave what
// it made.
type work func(ctx context.Context, dir string, s *sizes) ([]sample, error)

type workload struct {
	name string
	run  work
}

// workloads run on both sides, in this order.
var workloads = []workload{
	{"sequential", sequential},
	{"random", random},
	{"small-1", func(ctx context.Context, dir string, s *sizes) ([]sample, error) { return smallFiles(ctx, dir, s, 1) }},
	{"small-8", func(ctx context.Context, dir string, s *sizes) ([]sample, error) { return smallFiles(ctx, dir, s, 8) }},
	{"fsync-1", func(ctx context.Context, dir string, s *sizes) ([]sample, error) { return createSynced(ctx, dir, s, 1) }},
	{"fsync-8", func(ctx context.Context, dir string, s *sizes) ([]sample, error) { return createSynced(ctx, dir, s, 8) }},
	{"medium", mediumFiles},
	{"untar", untar},
	{"sqlite-wal", sqliteWAL},
	{"sqlite-delete", sqliteDelete},
}

// timed returns how many seconds f took.
func timed(f func() error) (float64, error) {
	start := time.Now()
	err := f()
	return time.Since(start).Seconds(), err
}

// rate is per second, safe for what took no time.
func rate(n int, secs float64) float64 { return float64(n) / max(secs, 1e-9) }

// parallel calls f(0) … f(n-1), spread over threads, and ends early on an error or with ctx.
func parallel(ctx context.Context, threads, n int, f func(i int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	for t := range threads {
		wg.Go(func() {
			for i := t; i < n && ctx.Err() == nil; i += threads {
				if err := f(i); err != nil {
					cancel(err)
					return
				}
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

// coldCaches syncs and drops the kernel's caches. It returns false if it may not.
func coldCaches() bool {
	unix.Sync()
	return os.WriteFile("/proc/sys/vm/drop_caches", []byte("3"), 0) == nil
}

// in runs a workload in a fresh directory below parent and removes it.
func (w *workload) in(ctx context.Context, parent string, s *sizes) (samples []sample, err error) {
	dir, err := os.MkdirTemp(parent, w.name+"-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	unix.Sync() // so that one side does not pay for what the other left unwritten
	return w.run(ctx, dir, s)
}

// compare runs a workload alternately on both sides.
func (b *bench) compare(ctx context.Context, w *workload) error {
	for round := range b.config.rounds {
		for _, side := range []struct {
			name   string
			dir    string
			wakefs bool
		}{{"wakefs", b.node.mount, true}, {b.report.beside, b.local, false}} {
			samples, err := w.in(ctx, side.dir, b.sizes)
			if err != nil {
				return fmt.Errorf("%s on %s: %w", w.name, side.name, err)
			}
			b.report.add(side.wakefs, samples)
			b.say.say("%s %d/%d on %s: %s", w.name, round+1, b.config.rounds, side.name, describe(samples))
		}
	}
	return nil
}

func fileName(dir string, i int) string { return filepath.Join(dir, fmt.Sprintf("file-%06d", i)) }
