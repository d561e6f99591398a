package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// remoteName is the step that compares a client-only mount of three nodes with a single node's own
// mount.
const remoteName = "client-mount"

// remoteWorkloads are the workloads of that step.
var remoteWorkloads = []string{"sequential", "random", "small-1"}

// remoteGoals has the metrics that the step reports, and the share of the single node's rate that
// each should reach.
var remoteGoals = map[string]goal{
	seqWrite.name: {ratioAtLeast, 0.75}, seqRead.name: {ratioAtLeast, 0.8}, randRead.name: {ratioAtLeast, 0.45},
	smallMetric("read", 1, goal{}).name: {ratioAtLeast, 0.55}, seqWarm.name: {}, randWarm.name: {},
}

// remoteMount measures a `wakefs mount` that a token has admitted, over TLS on this machine,
// alternating with the single node.
func (b *bench) remoteMount(ctx context.Context) (err error) {
	nodes, err := b.mountedCluster(ctx, remoteName)
	defer func() { err = errors.Join(err, releaseAll(nodes)) }()
	if err != nil {
		return err
	}
	client := nodes[len(nodes)-1]
	if err := b.rest(ctx); err != nil {
		return err
	}
	for i := range workloads {
		if w := &workloads[i]; slices.Contains(remoteWorkloads, w.name) {
			if err := b.compareRemote(ctx, w, client); err != nil {
				return fmt.Errorf("%s: %w", w.name, err)
			}
		}
	}
	return nil
}

// mountedCluster starts three nodes and then a client-only mount of them, and returns them in that
// order. It returns those that run even on error.
func (b *bench) mountedCluster(ctx context.Context, step string) ([]*node, error) {
	nodes, err := b.threeNodes(ctx, step)
	if err != nil {
		return nodes, err
	}
	token, err := nodes[0].ask(ctx, "token", "add", "--all-files")
	if err != nil {
		return nodes, err
	}
	client, err := newNode(b.config, filepath.Join(b.dir, step, "client"))
	if err != nil {
		return nodes, err
	}
	client.server = nodes[0].listen
	client.more = []string{"--token", strings.TrimSpace(string(token))}
	nodes = append(nodes, client)
	_, err = client.start(ctx)
	return nodes, err
}

// compareRemote runs a workload alternately on the client's mount and the single node's.
func (b *bench) compareRemote(ctx context.Context, w *workload, client *node) error {
	for round := range b.config.rounds {
		for _, side := range []*node{client, b.node} {
			all, err := w.in(ctx, side.mount, b.sizes)
			if err != nil {
				return err
			}
			var samples []sample
			for _, s := range all {
				if g, ok := remoteGoals[s.metric.name]; ok {
					m := metric{"client-only mount beside one node: " + s.metric.name, s.metric.unit, g}
					samples = append(samples, sample{m, s.value})
				}
			}
			b.report.add(side == client, samples)
			b.say.say("%s %d/%d on the %s: %s", remoteName, round+1, b.config.rounds,
				map[bool]string{true: "client", false: "single node"}[side == client], describe(samples))
		}
	}
	return nil
}
