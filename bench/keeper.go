package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// keeperName is the step that compares two new nodes, of which one has a keeper.
const keeperName = "keeper"

var keeperWorkloads = []string{"sequential", "random", "small-1", "medium", "sqlite-wal"}

var keeperMemory = metric{"the keeper's own memory", megabytes, goal{atMost, 10}}

// startKeeper starts the node's keeper if that is not running, and returns its socket.
func (n *node) startKeeper() (socket string, err error) {
	socket = filepath.Join(filepath.Dir(n.data), "keeper")
	if n.keeper != nil {
		return socket, nil
	}
	cmd := exec.Command(n.binary, "keep", socket)
	if err := cmd.Start(); err != nil {
		return "", err
	}
	n.keeper = cmd
	return socket, nil
}

func (n *node) stopKeeper() error {
	cmd := n.keeper
	if cmd == nil {
		return nil
	}
	n.keeper = nil
	return errors.Join(cmd.Process.Signal(unix.SIGTERM), cmd.Wait())
}

// takeOver restarts a node that has a keeper, and returns the seconds until its mount responds.
func (n *node) takeOver(ctx context.Context, signal unix.Signal) (float64, error) {
	began := time.Now()
	if err := n.cmd.Process.Signal(signal); err != nil {
		return 0, err
	}
	<-n.exited
	var took time.Duration
	responded := make(chan error, 1)
	go func() {
		err := unix.Statfs(n.mount, new(unix.Statfs_t))
		took = time.Since(began)
		responded <- err
	}()
	if _, err := n.start(ctx); err != nil {
		return 0, err
	}
	err := <-responded
	return took.Seconds(), err
}

// pauses measures the pauses of a crash and of a restart. with describes the node's files.
func (b *bench) pauses(ctx context.Context, n *node, with string) error {
	for _, signal := range []unix.Signal{unix.SIGKILL, unix.SIGTERM} {
		took, err := n.takeOver(ctx, signal)
		if err != nil {
			return err
		}
		b.put(sample{metric{"pause after " + unix.SignalName(signal) + " with " + with, seconds, goal{atMost, 2}}, took})
	}
	return nil
}

func (b *bench) keeperCost(ctx context.Context) (err error) {
	var nodes []*node
	defer func() { err = errors.Join(err, releaseAll(nodes)) }()
	for _, kept := range []bool{true, false} {
		n, err := newNode(b.config, filepath.Join(b.dir, keeperName, strconv.FormatBool(kept)))
		if err != nil {
			return err
		}
		n.kept, nodes = kept, append(nodes, n)
		if _, err := n.start(ctx); err != nil {
			return err
		}
	}
	for i := range workloads {
		if w := &workloads[i]; slices.Contains(keeperWorkloads, w.name) {
			if err := b.compareKept(ctx, w, slices.Clone(nodes)); err != nil {
				return fmt.Errorf("%s: %w", w.name, err)
			}
		}
	}
	own, err := procField(fmt.Sprintf("/proc/%d/status", nodes[0].keeper.Process.Pid), "RssAnon:")
	if err != nil {
		return err
	}
	b.put(sample{keeperMemory, float64(own) / 1e6})
	return b.pauses(ctx, nodes[0], "few files")
}

// compareKept runs a workload on both nodes, each of which goes first in every other round.
func (b *bench) compareKept(ctx context.Context, w *workload, nodes []*node) error {
	for round := range b.config.rounds {
		for _, n := range nodes {
			samples, err := w.in(ctx, n.mount, b.sizes)
			if err != nil {
				return err
			}
			b.say.say("%s %d/%d, kept %v: %s", keeperName, round+1, b.config.rounds, n.kept, describe(samples))
			for i, s := range samples {
				samples[i].metric = metric{"with a keeper beside without: " + s.metric.name, s.metric.unit, goal{ratioAtLeast, 0.95}}
			}
			b.report.add(n.kept, samples)
		}
		slices.Reverse(nodes)
	}
	return nil
}
