package main

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"
)

// floorName is the step that compares small files, untar and SQLite with the limit that FUSE itself
// sets.
const floorName = "floor"

// floorCommand runs the floor server in its own process, like a node.
func floorCommand() *cobra.Command {
	return &cobra.Command{
		Use: "floor DIR LOG KIND", Hidden: true, Args: cobra.ExactArgs(3),
		RunE: func(cmd *cobra.Command, args []string) error {
			return serveFloor(cmd.Context(), args[0], args[1], floorKind(args[2]))
		},
	}
}

// floor is a running server.
type floor struct {
	dir string
	cmd *exec.Cmd
}

func startFloor(ctx context.Context, parent string, kind floorKind) (*floor, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	f := &floor{dir: filepath.Join(parent, "floor")}
	if err := os.MkdirAll(f.dir, 0o755); err != nil {
		return nil, err
	}
	f.cmd = exec.Command(self, "floor", f.dir, filepath.Join(parent, "floor.log"), string(kind))
	f.cmd.Stderr = os.Stderr
	if err := f.cmd.Start(); err != nil {
		return nil, err
	}
	for !isMountPoint(f.dir) {
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			return nil, errors.Join(ctx.Err(), f.stop())
		}
	}
	return f, nil
}

func (f *floor) stop() error {
	f.cmd.Process.Signal(unix.SIGTERM)
	return f.cmd.Wait()
}

// floorMetric names the creation of files beside the server.
func floorMetric(threads int, durable bool) metric {
	m := smallMetric("create", threads, goal{ratioAtLeast, map[int]float64{1: 0.8, 8: 0.7}[threads]})
	m.name += ", beside a FUSE server that only logs them"
	if !durable {
		m.name = strings.Replace(m.name, "create, ", "create with --durability fsync, ", 1) + " and never syncs"
		m.goal = goal{ratioAtLeast, 0.6}
	}
	return m
}

// floor compares wakefs with a minimal FUSE server. The variant that never syncs is compared with a
// node run with --durability fsync.
func (b *bench) floor(ctx context.Context) (err error) {
	relaxed, err := newNode(b.config, filepath.Join(b.dir, "relaxed"))
	if err != nil {
		return err
	}
	relaxed.more = []string{"--durability", "fsync"}
	if _, err := relaxed.start(ctx); err != nil {
		return err
	}
	defer func() {
		_, e := relaxed.release()
		err = errors.Join(err, e)
	}()
	duels := []duel{
		{b.node, floorDurable, floorFiles(1, true)}, {relaxed, floorUnsynced, floorFiles(1, false)},
		{b.node, floorDurable, floorFiles(8, true)}, {relaxed, floorUnsynced, floorFiles(8, false)},
		{b.node, floorTuned, untar}, {b.node, floorTuned, sqliteWAL},
	}
	for round := range b.config.rounds {
		for _, d := range duels {
			for _, onWakefs := range []bool{true, false} {
				samples, err := b.turn(ctx, d, onWakefs)
				if err != nil {
					return err
				}
				b.report.add(onWakefs, samples)
				side := map[bool]string{true: "wakefs", false: "the floor"}[onWakefs]
				b.say.say("%s %d/%d on %s: %s", floorName, round+1, b.config.rounds, side, describe(samples))
			}
		}
	}
	return nil
}

// duel is work that a node and the floor server do alternately.
type duel struct {
	node *node
	kind floorKind
	run  work
}

// turn runs the work on one of the two.
func (b *bench) turn(ctx context.Context, d duel, onWakefs bool) (samples []sample, err error) {
	var dir string
	if onWakefs {
		if dir, err = os.MkdirTemp(d.node.mount, "floor-"); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	} else {
		f, err := startFloor(ctx, b.dir, d.kind)
		if err != nil {
			return nil, err
		}
		defer func() { _ = f.stop() }()
		dir = f.dir
	}
	unix.Sync()
	samples, err = d.run(ctx, dir, b.sizes)
	if d.kind == floorTuned { // their own names and goals are for the local disk
		for i := range samples {
			samples[i].metric.name += ", beside a FUSE server that only logs, as a node would"
			samples[i].metric.goal = goal{}
		}
	}
	return samples, err
}

// floorFiles returns work that creates small files.
func floorFiles(threads int, durable bool) work {
	return func(ctx context.Context, dir string, s *sizes) ([]sample, error) {
		took, err := timed(func() error {
			return parallel(ctx, threads, s.smallFiles, func(i int) error { return createSmall(fileName(dir, i), i, false) })
		})
		return []sample{{floorMetric(threads, durable), rate(s.smallFiles, took)}}, err
	}
}
