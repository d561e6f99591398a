package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/wakefs/wakefs/bench/internal/small"
)

// mixedName is the step that gives a node with default flags the load of package small.
const mixedName = "mixed-load"

// mixedFilesEach is the size of a folder in the tree that the load searches.
const mixedFilesEach = 1000

var mixedPeak = metric{"memory of a node and its workers under a mixed load, at most", megabytes, goal{atMost, 400}}

func (b *bench) mixedLoad(ctx context.Context) error {
	dir := filepath.Join(b.dir, mixedName)
	for range b.config.rounds {
		peak, err := b.mixedRound(ctx, dir)
		if err != nil {
			return err
		}
		b.put(sample{mixedPeak, float64(peak) / 1e6})

		if err := os.RemoveAll(dir); err != nil {
			return err
		}
	}
	return nil
}

// mixedRound returns the peak of a new node's memory, in bytes.
func (b *bench) mixedRound(ctx context.Context, dir string) (peak int64, err error) {
	n, err := newNode(b.config, dir)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, releaseAll([]*node{n})) }()
	n.more = []string{"--s3", "127.0.0.1:0", "--sample", "thumbnail"}
	if _, err := n.start(ctx); err != nil {
		return 0, err
	}

	folders := cmp.Or(b.config.files, b.sizes.many) / mixedFilesEach
	if err := n.plantTree(ctx, filepath.Join(dir, "files"), folders); err != nil {
		return 0, err
	}
	load, err := small.Prepare(n.mount)
	if err != nil {
		return 0, err
	}
	if _, err := n.restart(ctx); err != nil {
		return 0, err
	}
	client, err := n.s3Client(ctx)
	if err != nil {
		return 0, err
	}

	return peakMemory(n.pid(), func() error {
		if err := load.Run(ctx, client, folders*mixedFilesEach, 1); err != nil {
			return err
		}
		if _, err := n.ask(ctx, "function", "wait", "--timeout", "10m"); err != nil {
			return err
		}
		return load.CheckThumbnails()
	})
}

// plantTree makes the tree from copies of a new local directory.
func (n *node) plantTree(ctx context.Context, local string, folders int) error {
	tree := filepath.Join(n.mount, "tree")
	if err := errors.Join(os.Mkdir(local, 0o755), os.Mkdir(tree, 0o755)); err != nil {
		return err
	}
	if _, err := writeTimed(local, mixedFilesEach, inlineSize); err != nil {
		return err
	}

	for i := range folders {
		if _, err := n.ask(ctx, "cp", "-qr", local, fileName(tree, i)); err != nil {
			return err
		}
	}
	return nil
}

// peakMemory samples the memory of a process and its descendants during work.
func peakMemory(pid int, work func() error) (peak int64, err error) {
	done := make(chan error)
	go func() { done <- work() }()

	for {
		select {
		case failed := <-done:
			own, err := procField(fmt.Sprintf("/proc/%d/status", pid), "VmHWM:")
			return max(peak, own), errors.Join(failed, err)
		case <-time.After(100 * time.Millisecond):
		}

		now, err := memory(pid)
		if err != nil {
			return 0, errors.Join(err, <-done)
		}
		peak = max(peak, now)
	}
}
