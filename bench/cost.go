package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

// costName is the prefix of the steps that count what three nodes and a client-only mount spend,
// beside a single node with its own mount.
const costName = "cluster-cost"

const (
	idleCostName  = costName + "-idle"
	workCostName  = costName + "-work"
	untarCostName = costName + "-tree"
)

func costMetric(name string, u unit, g goal) metric {
	return metric{"cluster beside one node: " + name, u, g}
}

var (
	idleSwitches   = costMetric("idle, each second", switches, goal{atMost, 400})
	idleCPU        = costMetric("idle, share of a core", percent, goal{atMost, 2})
	createSwitches = costMetric("a new file of 4 KiB", switches, goal{atMost, 60})
	createRate     = costMetric("new files of 4 KiB", perSecond, goal{ratioAtLeast, 0.5})
	readSwitches   = costMetric("a random read of 4 KiB", switches, goal{atMost, 9})
	readRate       = costMetric("random reads of 4 KiB", perSecond, goal{ratioAtLeast, 0.4})
	untarCostTime  = costMetric(untarTime.name, seconds, goal{ratioAtLeast, 0.5})
)

// costWork is a workload that also counts what the processes behind its directory use.
type costWork func(p processes, ctx context.Context, dir string, s *sizes) ([]sample, error)

func (b *bench) idleCost(ctx context.Context) error {
	return b.clusterCost(ctx, idleCostName, processes.idle)
}

func (b *bench) workCost(ctx context.Context) error {
	return b.clusterCost(ctx, workCostName, processes.creates, processes.reads)
}

func (b *bench) untarCost(ctx context.Context) error {
	return b.clusterCost(ctx, untarCostName, processes.untar)
}

// clusterCost runs workloads alternately on a cluster's client-only mount and on a single node.
// That node is a new one, because the main one may still be cleaning up after earlier steps.
func (b *bench) clusterCost(ctx context.Context, step string, works ...costWork) (err error) {
	cluster, err := b.mountedCluster(ctx, step)
	defer func() { err = errors.Join(err, releaseAll(cluster)) }()
	if err != nil {
		return err
	}
	single, err := newNode(b.config, filepath.Join(b.dir, step, "single"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, releaseAll([]*node{single})) }()
	if _, err := single.start(ctx); err != nil {
		return err
	}
	for _, work := range works {
		for round := range b.config.rounds {
			for _, side := range [][]*node{cluster, {single}} {
				samples, err := costRound(ctx, side, work, b.sizes)
				if err != nil {
					return err
				}
				b.report.add(len(side) > 1, samples)
				b.say.say("%s %d/%d on %d processes: %s",
					step, round+1, b.config.rounds, len(side), describe(samples))
			}
		}
	}
	return nil
}

// costRound runs a workload on the mount of the last of the nodes. Its files stay, because freeing
// them would count toward the next workload.
func costRound(ctx context.Context, nodes []*node, work costWork, s *sizes) ([]sample, error) {
	var p processes
	for _, n := range nodes {
		p = append(p, n.pid())
	}
	dir, err := os.MkdirTemp(nodes[len(nodes)-1].mount, "cost-")
	if err != nil {
		return nil, err
	}
	return work(p, ctx, dir, s)
}

// idle lets the processes settle, and then measures them while nothing happens.
func (p processes) idle(ctx context.Context, _ string, s *sizes) ([]sample, error) {
	if err := fs.Sleep(ctx, s.settle); err != nil {
		return nil, err
	}
	u, err := p.during(func() error { return fs.Sleep(ctx, 2*s.settle) })
	if err != nil {
		return nil, err
	}
	return []sample{{idleSwitches, u.switches / u.elapsed}, {idleCPU, 100 * u.cpu / u.elapsed}}, nil
}

// creates makes files of 4 KiB, one after another.
func (p processes) creates(ctx context.Context, dir string, s *sizes) ([]sample, error) {
	u, err := p.during(func() error {
		return parallel(ctx, 1, s.syncedFiles, func(i int) error {
			return createSmall(fileName(dir, i), i, false)
		})
	})
	return u.perOperation(s.syncedFiles, createSwitches, createRate), err
}

// reads reads random pages of a file. Only the mount's pages are dropped from the kernel's cache,
// so each read reaches wakefs.
func (p processes) reads(ctx context.Context, dir string, s *sizes) (_ []sample, err error) {
	path := filepath.Join(dir, "random")
	if err := writeStream(ctx, path, s.randomFile); err != nil {
		return nil, err
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED); err != nil {
		return nil, fmt.Errorf("dropping the cached pages of %s: %w", path, err)
	}
	pages := rand.New(rand.NewPCG(3, 4)).Perm(int(s.randomFile / page))
	buf := make([]byte, page)
	u, err := p.during(func() error {
		return parallel(ctx, 1, s.randomOps, func(i int) error {
			_, err := f.ReadAt(buf, int64(pages[i])*page)
			return err
		})
	})
	return u.perOperation(s.randomOps, readSwitches, readRate), err
}

// untar is the workload of that name, under the metric of this step.
func (processes) untar(ctx context.Context, dir string, s *sizes) ([]sample, error) {
	samples, err := untar(ctx, dir, s)
	if err != nil {
		return nil, err
	}
	return []sample{{untarCostTime, samples[0].value}}, nil
}
