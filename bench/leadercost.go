package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/prometheus/procfs"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// leaderCostName is the step that measures the leader's CPU time for work that starts on other
// nodes. That decides how far one raft group scales.
const leaderCostName = "leader-cost"

var (
	leaderIdle    = metric{"the leader's CPU time: each second, for each idle follower", milliseconds, goal{}}
	leaderFile    = metric{"the leader's CPU time: a file of 4 KiB that arrives on a follower", milliseconds, goal{}}
	leaderCall    = metric{"the leader's CPU time: a trivial shell script on a follower", milliseconds, goal{}}
	followersCall = metric{"all other CPU time for that call", milliseconds, goal{}}
)

func (b *bench) leaderCost(ctx context.Context) (err error) {
	nodes, err := b.threeNodes(ctx, leaderCostName)
	defer func() { err = errors.Join(err, releaseAll(nodes)) }()
	if err != nil {
		return err
	}

	dir := filepath.Join(b.dir, leaderCostName)
	if err := os.WriteFile(dir+"/job", []byte("#!/bin/bash\n"+upperScript+"\n"), 0o755); err != nil {
		return err
	}
	if err := makeInAndOut(filepath.Join(nodes[1].mount, "upper")); err != nil {
		return err
	}

	// Only the followers get the grant for bash, so the leader runs no call.
	if err := (&job{jobRow: &jobRow{}, dir: dir}).deploy(ctx, "upper", nodes[1:]); err != nil {
		return err
	}
	if _, err := nodes[0].ask(ctx, "function", "wait"); err != nil {
		return err
	}

	for round := range b.config.rounds {
		if err := b.leaderCostRound(ctx, nodes, round); err != nil {
			return err
		}
	}
	return stillLeads(ctx, nodes[0])
}

func (b *bench) leaderCostRound(ctx context.Context, nodes []*node, round int) error {
	first, files := nodes[0], 1000/b.sizes.jobDivisor
	leader := processes{first.pid()}
	each := func(seconds float64) float64 { return 1000 * seconds / float64(files) }

	if err := errors.Join(first.pause(ctx, "upper", true), fs.Sleep(ctx, b.sizes.settle)); err != nil {
		return err
	}
	idle, err := leader.during(func() error { return fs.Sleep(ctx, b.sizes.settle) })
	if err != nil {
		return err
	}
	b.put(sample{leaderIdle, 1000 * idle.cpu / idle.elapsed / float64(len(nodes)-1)})

	in := filepath.Join(nodes[1].mount, "upper", "in")
	arrivals, err := leader.during(func() error {
		return parallel(ctx, 16, files, func(i int) error { return createSmall(fileName(in, round*files+i), i, false) })
	})
	if err != nil {
		return err
	}
	b.put(sample{leaderFile, each(arrivals.cpu)})

	before, err := busySeconds()
	if err != nil {
		return err
	}
	calls, err := leader.during(func() error {
		if err := first.pause(ctx, "upper", false); err != nil {
			return err
		}
		_, err := first.ask(ctx, "function", "wait", "--timeout", "10m")
		return err
	})
	if err != nil {
		return err
	}
	after, err := busySeconds()
	if err != nil {
		return err
	}
	b.put(sample{leaderCall, each(calls.cpu)})
	b.put(sample{followersCall, each(after - before - calls.cpu)})

	results, err := os.ReadDir(filepath.Join(first.mount, "upper", "out"))
	if want := (round + 1) * files; err == nil && len(results) != want {
		err = fmt.Errorf("%d files have left %d results", want, len(results))
	}
	return err
}

// busySeconds returns the CPU time of the whole machine so far, which includes that of sandboxes.
func busySeconds() (float64, error) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return 0, err
	}

	stat, err := proc.Stat()
	cpu := stat.CPUTotal
	return cpu.User + cpu.Nice + cpu.System + cpu.IRQ + cpu.SoftIRQ, err
}

// stillLeads returns an error if the leadership has moved from n.
func stillLeads(ctx context.Context, n *node) error {
	nodes, err := ask(ctx, n, admin.ListNodes, admin.None{})
	if err != nil {
		return err
	}

	for _, other := range nodes {
		if other.Metadata == admin.MetaLeads && other.Addr == n.listen {
			return nil
		}
	}
	return errors.New("another node has become the leader; repeat the step on an idle machine")
}
