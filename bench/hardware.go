package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// hardwareName is the step in which a cluster grows, and has a node with slow disks.
const hardwareName = "unequal-nodes"

const (
	// slowSync is what strace adds to each fdatasync of the slow node.
	slowSync = 100 * time.Millisecond
	// noticeWithin is how long the cluster has to notice that.
	noticeWithin = 30 * time.Second

	probeFiles  = 60
	stripedSize = 512 << 10
	inlineSize  = 100
)

var (
	newestShare = metric{"eight nodes: new data on the last to join, in percent of an even share", count, goal{atLeast, 90}}
	idleGrowth  = metric{"eight nodes: idle bytes for each follower, beside three nodes", percent, goal{atMost, 120}}
	callsAtOnce = metric{"eight nodes: calls at once, with four workers each", count, goal{atLeast, 32}}
	besideSlow  = metric{"six nodes, one with syncs of 100 ms: files of 512 KiB that wait for it", percent, goal{atMost, 5}}
	afterLeader = metric{"six nodes, the first leader with syncs of 100 ms: fastest small file", milliseconds, goal{atMost, 20}}
	slowIsNamed = metric{"six nodes, one with syncs of 100 ms: nodes whose status says so", count, goal{atLeast, 6}}
)

func (b *bench) hardware(ctx context.Context) error {
	if err := b.growingCluster(ctx); err != nil {
		return err
	}
	if _, err := exec.LookPath("strace"); err != nil {
		b.report.notes = append(b.report.notes, hardwareName+": the rows with a slow node need strace")
		return nil
	}
	return b.slowNode(ctx)
}

// grow starts nodes with one disk each, until there are size of them. binary, unless it is empty,
// replaces wakefs for them. They get the flags too. It returns the running nodes even on error.
func (b *bench) grow(ctx context.Context, nodes []*node, size int, name, binary string, flags ...string) ([]*node, error) {
	for i := len(nodes); i < size; i++ {
		n, err := newNode(b.config, filepath.Join(b.dir, hardwareName, name+strconv.Itoa(i+1)))
		if err != nil {
			return nodes, err
		}
		if n.listen, err = listenAddress(nil, i); err != nil {
			return nodes, err
		}
		n.disks, n.more = 1, append([]string{"--listen", n.listen, "--workers", "4"}, flags...)

		if i > 0 {
			token, err := nodes[0].ask(ctx, "token", "add", "--role", "node")
			if err != nil {
				return nodes, err
			}
			n.more = append(n.more, "--join", nodes[0].listen, "--token", strings.TrimSpace(string(token)))
		}

		plain := n.binary
		if binary != "" {
			n.binary = binary
		}
		if _, err := n.start(ctx); err != nil {
			return nodes, err
		}
		n.binary = plain // for commands
		nodes = append(nodes, n)
	}
	return nodes, fs.Sleep(ctx, 20*time.Second) // until they vote
}

func (b *bench) growingCluster(ctx context.Context) (err error) {
	var nodes []*node
	defer func() { err = errors.Join(err, releaseAll(nodes)) }()

	var traffic [2]float64
	for i, size := range []int{3, 8} {
		if nodes, err = b.grow(ctx, nodes, size, "growing", ""); err != nil {
			return err
		}
		if traffic[i], err = idleBytes(ctx, nodes); err != nil {
			return err
		}
		traffic[i] /= float64(size - 1)
	}
	b.put(sample{idleGrowth, 100 * traffic[1] / traffic[0]})

	if _, err := writeTimed(nodes[0].mount, 10*probeFiles, stripedSize/8); err != nil {
		return err
	}
	share, err := shareOfLast(ctx, nodes)
	if err != nil {
		return err
	}
	b.put(sample{newestShare, 100 * share})

	calls, err := mostCalls(ctx, nodes[0])
	if err != nil {
		return err
	}
	b.put(sample{callsAtOnce, float64(calls)})
	return nil
}

// mostCalls returns how many calls run at once during a backlog, if the function sets no limit.
func mostCalls(ctx context.Context, n *node) (most int, err error) {
	dir := filepath.Join(n.mount, "naps")
	if err := os.Mkdir(dir, 0o755); err != nil {
		return 0, err
	}
	script := handlerScript("naps", "time.Sleep(5 * time.Second)\nreturn nil", `"time"`)
	if _, err := n.deploy(ctx, "nap", script); err != nil {
		return 0, err
	}
	if _, err := writeTimed(dir, 3*probeFiles, inlineSize); err != nil {
		return 0, err
	}

	for range 15 {
		if err := fs.Sleep(ctx, time.Second); err != nil {
			return 0, err
		}
		var list []admin.Node
		if err := n.askJSON(ctx, &list, "node", "list"); err != nil {
			return 0, err
		}

		running := 0
		for _, row := range list {
			running += row.Running
		}
		most = max(most, running)
	}
	return most, nil
}

// idleBytes returns what the nodes write in ten seconds. Idle nodes write only to their sockets.
func idleBytes(ctx context.Context, nodes []*node) (float64, error) {
	var totals [2]float64
	for i := range totals {
		if err := fs.Sleep(ctx, 10*time.Second); err != nil {
			return 0, err
		}
		for _, n := range nodes {
			text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", n.pid()))
			if err != nil {
				return 0, err
			}
			var read, written float64
			if _, err := fmt.Sscanf(string(text), "rchar: %f\nwchar: %f", &read, &written); err != nil {
				return 0, err
			}
			totals[i] += written
		}
	}
	return totals[1] - totals[0], nil
}

// shareOfLast returns the data on the last node, as a multiple of an even share.
func shareOfLast(ctx context.Context, nodes []*node) (float64, error) {
	if err := fs.Sleep(ctx, 3*time.Second); err != nil { // for the heartbeats
		return 0, err
	}
	var list []admin.Node
	if err := nodes[0].askJSON(ctx, &list, "node", "list"); err != nil {
		return 0, err
	}

	var last, all float64
	for _, row := range list {
		all += float64(row.Stored)
		if row.Addr == nodes[len(nodes)-1].listen {
			last = float64(row.Stored)
		}
	}
	if all == 0 {
		return 0, errors.New("the nodes report no data")
	}
	return last / all * float64(len(nodes)), nil
}

func (n *node) askJSON(ctx context.Context, into any, args ...string) error {
	out, err := n.ask(ctx, append(args, "--json")...)
	if err != nil {
		return err
	}
	return json.Unmarshal(out, into)
}

// delayedBinary writes a script that runs wakefs under strace, which delays some system calls.
func (b *bench) delayedBinary(name, calls string, delay time.Duration) (script string, err error) {
	script = filepath.Join(b.dir, name)
	text := fmt.Sprintf("#!/bin/sh\nexec strace -Dfqq --seccomp-bpf -o /dev/null -e trace=%s "+
		"-e inject=%[1]s:delay_exit=%d %q \"$@\"\n", calls, delay.Microseconds(), b.node.binary)
	return script, os.WriteFile(script, []byte(text), 0o755)
}

// slowNode measures a cluster whose first node, and so its first leader, has slow disks.
func (b *bench) slowNode(ctx context.Context) (err error) {
	script, err := b.delayedBinary("slow-wakefs", "fdatasync", slowSync)
	if err != nil {
		return err
	}

	nodes, err := b.grow(ctx, nil, 1, "slow", script)
	defer func() { err = errors.Join(err, releaseAll(nodes)) }()
	if err != nil {
		return err
	}
	if nodes, err = b.grow(ctx, nodes, 6, "slow", ""); err != nil {
		return err
	}

	mount := nodes[1].mount
	for end := time.Now().Add(noticeWithin); time.Now().Before(end); {
		if _, err := writeTimed(mount, 1, stripedSize); err != nil {
			return err
		}
		if err := fs.Sleep(ctx, slowSync); err != nil {
			return err
		}
	}

	striped, err := writeTimed(mount, probeFiles, stripedSize)
	if err != nil {
		return err
	}
	waited := slices.DeleteFunc(striped, func(took time.Duration) bool { return took < slowSync })
	b.put(sample{besideSlow, 100 * float64(len(waited)) / probeFiles})

	small, err := writeTimed(mount, probeFiles, inlineSize)
	if err != nil {
		return err
	}
	b.put(sample{afterLeader, slices.Min(small).Seconds() * 1000})

	named := 0.0
	for _, n := range nodes {
		var st admin.Status
		if err := n.askJSON(ctx, &st, "status"); err != nil {
			return err
		}
		if slices.ContainsFunc(st.Remarks, func(p admin.Problem) bool { return p.Kind == admin.RemarkSlow }) {
			named++
		}
	}
	b.put(sample{slowIsNamed, named})
	return nil
}

// writeTimed writes new files one after the other, and returns the time of each.
func writeTimed(dir string, files, size int) (times []time.Duration, err error) {
	content := make([]byte, size)
	_, _ = rand.Read(content) // never fails
	for range files {
		began := time.Now()
		if err := os.WriteFile(filepath.Join(dir, rand.Text()), content, 0o644); err != nil {
			return nil, err
		}
		times = append(times, time.Since(began))
	}
	return times, nil
}
