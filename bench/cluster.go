package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/bench/internal/link"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// clusterName is the step that compares three nodes with one node that has as many disks.
const clusterName = "three-nodes"

// clusterGoals lists the thread counts, and the share of one node's rate that three should reach.
var clusterGoals = []struct {
	threads int
	goal    goal
}{{1, goal{ratioAtLeast, 0.5}}, {16, goal{ratioAtLeast, 0.8}}}

var clusterMemory = metric{"three nodes: memory of all, idle", megabytes, goal{atMost, 150}}

// cluster measures three nodes on this machine, through the leader's mount and a follower's,
// alternating with the single node.
func (b *bench) cluster(ctx context.Context) (err error) {
	nodes, err := b.threeNodes(ctx, clusterName)
	defer func() { err = errors.Join(err, releaseAll(nodes)) }()
	if err != nil {
		return err
	}
	if err := b.rest(ctx); err != nil {
		return err
	}
	var total int64
	for _, n := range nodes {
		bytes, err := memory(n.pid())
		if err != nil {
			return err
		}
		total += bytes
	}
	b.put(sample{clusterMemory, float64(total) / 1e6})
	for round := range b.config.rounds {
		for where, n := range map[string]*node{"the leader's mount": nodes[0], "another's mount": nodes[1]} {
			for _, c := range clusterGoals {
				for _, side := range []*node{n, b.node} {
					samples, err := clusterRound(ctx, side.mount, where, c.threads, c.goal, b.sizes)
					if err != nil {
						return err
					}
					b.report.add(side == n, samples)
					b.say.say("%s %d/%d on %d: %s", clusterName, round+1, b.config.rounds,
						map[bool]int{true: 3, false: 1}[side == n], describe(samples))
				}
			}
		}
	}
	return nil
}

// clusterRound creates, stats and removes small files.
func clusterRound(ctx context.Context, mount, where string, threads int, g goal, s *sizes) (samples []sample, err error) {
	dir, err := os.MkdirTemp(mount, "cluster-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	for _, step := range []struct {
		name string
		goal goal
		do   func(path string, i int) error
	}{{"create", g, func(path string, i int) error { return createSmall(path, i, false) }}, {"stat", goal{}, statSmall},
		{"stat again", goal{ratioAtLeast, 0.9}, statSmall}} {
		took, err := timed(func() error {
			return parallel(ctx, threads, s.smallFiles, func(i int) error { return step.do(fileName(dir, i), i) })
		})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", step.name, err)
		}
		m := smallMetric(step.name, threads, step.goal)
		m.name = "three nodes beside one, " + where + ": " + strings.TrimPrefix(m.name, "small files: ")
		samples = append(samples, sample{m, rate(s.smallFiles, took)})
	}
	return samples, nil
}

// releaseAll stops the nodes, the last one first.
func releaseAll(nodes []*node) (err error) {
	for _, n := range slices.Backward(nodes) {
		_, e := n.release()
		err = errors.Join(err, e)
	}
	return err
}

// threeNodes starts three nodes with one disk each for a step, and waits until all vote and hold a
// shard of each stripe. The first leads. It returns the running nodes even on error.
func (b *bench) threeNodes(ctx context.Context, step string) ([]*node, error) {
	return b.threeNodesOn(ctx, step, make([]*link.Host, 3))
}

// listenAddress returns a free address for the i-th node, on its host or else on loopback.
func listenAddress(host *link.Host, i int) (string, error) {
	if host != nil {
		return host.Addr + ":7400", nil
	}
	// Each node gets its own address, so that no outgoing connection takes the port in the meantime.
	l, err := net.Listen("tcp", "127.0.74."+strconv.Itoa(i+1)+":0")
	if err != nil {
		return "", err
	}
	return l.Addr().String(), l.Close()
}

// threeNodesOn is like threeNodes, with a host for each node.
func (b *bench) threeNodesOn(ctx context.Context, step string, hosts []*link.Host) (nodes []*node, err error) {
	for i, host := range hosts {
		at, err := listenAddress(host, i)
		if err != nil {
			return nodes, err
		}
		c := *b.config
		c.disks = 1
		n, err := newNode(&c, filepath.Join(b.dir, step, "node"+strconv.Itoa(i+1)))
		if err != nil {
			return nodes, err
		}
		n.host = host
		n.listen, n.more = at, []string{"--listen", at}
		if i > 0 {
			token, err := nodes[0].ask(ctx, "token", "--role", "node")
			if err != nil {
				return nodes, err
			}
			n.more = append(n.more, "--join", nodes[0].listen, "--token", strings.TrimSpace(string(token)))
		}
		if _, err := n.start(ctx); err != nil {
			return nodes, err
		}
		nodes = append(nodes, n)
	}
	for {
		err := joined(ctx, nodes[0])
		if err == nil {
			return nodes, nil
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return nodes, errors.Join(ctx.Err(), err)
		}
	}
}

// joined returns an error until all nodes vote and all groups are spread over them.
func joined(ctx context.Context, n *node) error {
	var list []admin.Node
	var st admin.Status
	for what, into := range map[string]any{"node list": &list, "status": &st} {
		out, err := n.ask(ctx, append(strings.Fields(what), "--json")...)
		if err == nil {
			err = json.Unmarshal(out, into)
		}
		if err != nil {
			return err
		}
	}
	voters := 0
	for _, o := range list {
		if o.Metadata == admin.MetaLeads || o.Metadata == admin.MetaVotes {
			voters++
		}
	}
	open := 0
	for _, g := range st.Groups {
		if g.Writable && len(g.Members) == 3 {
			open++
		}
	}
	if voters < 3 || open == 0 {
		return fmt.Errorf("%d nodes vote, %d groups are on all", voters, open)
	}
	return nil
}

// ask runs a command on a node and returns what it prints.
func (n *node) ask(ctx context.Context, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, n.binary, append(args, "--data", n.data)...)
	out, err := cmd.Output()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		err = fmt.Errorf("%v: %w: %s", cmd.Args, err, exit.Stderr)
	}
	return out, err
}
