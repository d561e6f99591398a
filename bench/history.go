package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// The steps that measure history.
const (
	historyName   = "history"
	snapshotsName = "snapshots"
)

// history compares a node that keeps every deleted file with one that has never kept history, and
// reading a snapshot with reading the present. Its second column is not the local disk.
func (b *bench) history(ctx context.Context) (err error) {
	var nodes [2]*node
	for i, flag := range []string{"--history=true", "--history=false"} {
		if nodes[i], err = newNode(b.config, filepath.Join(b.dir, fmt.Sprint(historyName, i))); err != nil {
			return err
		}
		nodes[i].more = []string{flag}
		defer func() { err = errors.Join(err, nodes[i].discard()) }()
		if _, err := nodes[i].start(ctx); err != nil {
			return err
		}
	}
	with := nodes[0]
	if err := program(ctx, with.binary, "--data", with.data, "history", "on", "--min-age", "0s"); err != nil {
		return err
	}
	measure := func(what string, ratio float64, first bool, dir string, do func(path string, i int) error) error {
		took, err := timed(func() error {
			return parallel(ctx, 1, b.sizes.smallFiles, func(i int) error { return do(fileName(dir, i), i) })
		})
		s := []sample{{metric{what, perSecond, goal{ratioAtLeast, ratio}}, rate(b.sizes.smallFiles, took)}}
		b.report.add(first, s)
		b.say.say("%s: %s", dir, describe(s))
		return err
	}
	// A node works on in the background after a deletion. So all files are created first, the
	// snapshot is never deleted, and the nodes take turns at going first.
	for round := range b.config.rounds {
		slices.Reverse(nodes[:])
		for _, n := range nodes {
			dir := filepath.Join(n.mount, fmt.Sprint(round))
			if err := os.Mkdir(dir, 0o755); err != nil {
				return err
			}
			err := measure("small files created: with history, without", 0.93, n == with, dir,
				func(path string, i int) error { return createSmall(path, i, false) })
			if err != nil {
				return err
			}
		}
	}
	past := filepath.Join(with.mount, ".past", "all")
	if err := os.Mkdir(past, 0o755); err != nil {
		return err
	}
	for round := range b.config.rounds {
		name := fmt.Sprint(round)
		read := func(root string) error {
			coldCaches()
			return measure("small files read: from a snapshot after their deletion, present", 0.5, root == past,
				filepath.Join(root, name), readSmall)
		}
		if err := read(with.mount); err != nil {
			return err
		}
		slices.Reverse(nodes[:])
		for _, n := range nodes {
			coldCaches()
			err := measure("small files deleted: with history, without", 0.7, n == with, filepath.Join(n.mount, name),
				func(path string, _ int) error { return os.Remove(path) })
			if err := errors.Join(err, n.awaitReaped(ctx)); err != nil {
				return err
			}
		}
		if err := read(past); err != nil {
			return err
		}
	}
	return nil
}

// discard stops a node, and deletes its data.
func (n *node) discard() error {
	_, err := n.release()
	return errors.Join(err, os.RemoveAll(n.data))
}

// poll asks the node until done accepts the answer.
func poll[A any](ctx context.Context, n *node, method admin.Method[admin.None, A], done func(*A) bool) error {
	c := admin.Dial(admin.Socket(n.data))
	defer c.Close()
	for {
		a, err := method.Call(ctx, c, admin.None{})
		if err != nil || done(&a) {
			return err
		}
		time.Sleep(200 * time.Millisecond)
	}
}

func (n *node) awaitReaped(ctx context.Context) error {
	return poll(ctx, n, admin.GetStatus, func(st *admin.Status) bool { return st.Orphans == 0 })
}

// snapshots measures taking a snapshot among few and many files, and the foreground's latency while
// one is deleted that alone holds all of them.
func (b *bench) snapshots(ctx context.Context) (err error) {
	n, err := newNode(b.config, filepath.Join(b.dir, snapshotsName))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.discard()) }()
	if _, err := n.start(ctx); err != nil {
		return err
	}
	// Only the named snapshot is to hold the files.
	if err := errors.Join(program(ctx, n.binary, "--data", n.data, "history", "off", "--yes"), b.timeSnapshots(n, "no")); err != nil {
		return err
	}
	tree, err := b.growthTree()
	if err != nil {
		return err
	}
	defer os.RemoveAll(tree)
	copies := b.growthCopies()
	for i := range copies {
		if err := program(ctx, n.binary, "--data", n.data, "cp", "-r", tree, fmt.Sprint("wakefs:/", i)); err != nil {
			return err
		}
	}
	files := thousands(int64(copies) * growthTree)
	snapshot := filepath.Join(n.mount, ".past", "all")
	if err := errors.Join(b.timeSnapshots(n, files), os.Mkdir(snapshot, 0o755)); err != nil {
		return err
	}
	err = parallel(ctx, 4, copies, func(i int) error { return os.RemoveAll(filepath.Join(n.mount, fmt.Sprint(i))) })
	if err := errors.Join(err, n.awaitReaped(ctx), b.rest(ctx)); err != nil {
		return err
	}
	bytes, err := memory(n.pid())
	if err != nil {
		return err
	}
	b.put(sample{memoryAfter("deleting " + files + " files under a snapshot"), float64(bytes) / 1e6})

	p99 := metric{"p99 of creating a file: while that snapshot is deleted, before", milliseconds, goal{ratioAtLeast, 0.5}}
	before, err := createWhile(n.mount, func() error { time.Sleep(b.sizes.foreground); return nil })
	if err != nil {
		return err
	}
	b.report.add(false, []sample{{p99, before}})
	began := time.Now()
	during, err := createWhile(n.mount, func() error {
		if err := os.Remove(snapshot); err != nil {
			return err
		}
		return poll(ctx, n, admin.GetStatus, func(st *admin.Status) bool { return st.History != nil && st.History.Metadata == 0 })
	})
	b.put(sample{p99, during}, sample{metric{"freeing a snapshot of " + files + " files", seconds, goal{}}, time.Since(began).Seconds()})
	return err
}

// timeSnapshots takes durable snapshots and deletes them again.
func (b *bench) timeSnapshots(n *node, files string) error {
	past, err := os.Open(filepath.Join(n.mount, ".past"))
	if err != nil {
		return err
	}
	defer past.Close() // only read
	for range b.config.rounds {
		name := filepath.Join(past.Name(), "timed")
		took, err := timed(func() error { return errors.Join(os.Mkdir(name, 0o755), past.Sync()) })
		if err := errors.Join(err, os.Remove(name)); err != nil {
			return err
		}
		b.put(sample{metric{"a snapshot of " + files + " files", milliseconds, goal{atMost, 50}}, took * 1000})
	}
	return nil
}

// createWhile creates a small file every 5 ms while f runs, and returns the 99th percentile of the
// time that one takes, in ms.
func createWhile(mount string, f func() error) (float64, error) {
	dir, err := os.MkdirTemp(mount, "foreground-")
	if err != nil {
		return 0, err
	}
	var times []float64
	var failed error
	var wg sync.WaitGroup
	done := make(chan struct{})
	wg.Go(func() {
		for i := 0; failed == nil; i++ {
			var took float64
			took, failed = timed(func() error { return createSmall(fileName(dir, i), i, false) })
			times = append(times, took*1000)
			select {
			case <-done:
				return
			case <-time.After(5 * time.Millisecond):
			}
		}
	})
	err = f()
	close(done)
	wg.Wait()
	return percentile(times, 0.99), errors.Join(err, failed)
}
