package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/bench/internal/link"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// networkName is the step that measures a client-only mount of three nodes across a network.
const networkName = "network"

const (
	// nodeRTT is the round-trip time among the nodes.
	nodeRTT = time.Millisecond
	// longRTT is the round-trip time from which a link is long. Its delay then outweighs the time to
	// compute even on a busy machine, so that the counts are exact, and one short round is enough.
	longRTT = 10 * time.Millisecond
	// longLinkShare is the part of the operations that a row does on a long link.
	longLinkShare = 5
	// cacheStart is how long a new mount takes at most to start its metadata cache.
	cacheStart = 2 * fs.LeaseTTL
)

// networkSizes says how much the rows of the step do on a short link.
type networkSizes struct {
	files        int   // new ones
	tree         int   // files that are listed and searched, on any link
	copied       int   // files for rsync, on any link
	transactions int   // in WAL mode; a rollback journal gets half as many
	reads        int   // random ones
	turns        int   // at a lock
	rows         int   // of a table that is queried
	scans        int   // of that table
	large        int64 // bytes of the file that is written, and of the one that is read
}

// testbed is three nodes and a mount, each on its own host of a network. A peer has a testbed of
// its own, with its servers on one host.
type testbed struct {
	*bench
	net   *link.Network
	root  string          // the mount point
	made  map[string]bool // the inputs that exist, by name
	nodes []*node
	mount *node
	peer  *peer // if not nil, there are no nodes and no mount of wakefs

	// The row that is running.
	row *networkRow
	rtt time.Duration
}

// network runs the chosen rows on each link.
func (b *bench) network(ctx context.Context) (err error) {
	if os.Geteuid() != 0 {
		b.report.notes = append(b.report.notes, "not root, so the step network could not make its namespaces")
		return nil
	}
	// The network's thread must not wait for one that is blocked in a call to the mount.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.NumCPU() + 2))

	var all []*testbed
	defer func() {
		for _, t := range all {
			err = errors.Join(err, t.close())
		}
	}()
	for _, script := range slices.Concat([]string{""}, b.config.peers, b.config.network.peers) {
		t := &testbed{bench: b, made: map[string]bool{}}
		if t.net, err = link.New(3, 2); err != nil {
			return err
		}
		all = append(all, t)
		if err := t.start(ctx, script); err != nil {
			return err
		}
		// Some systems allocate space on their first write.
		if err := writeStream(ctx, filepath.Join(t.root, "first"), streamChunk); err != nil {
			return err
		}
	}

	for _, rtt := range b.config.network.rtts {
		if err := b.runRows(ctx, all, rtt); err != nil {
			return err
		}
	}
	return nil
}

// start starts a peer by its script, or wakefs if that is empty.
func (t *testbed) start(ctx context.Context, script string) (err error) {
	if script != "" {
		t.peer = newPeer(script, filepath.Join(t.dir, networkName), t.net)
		t.root = t.peer.mountPoint()
		return t.peer.start(ctx)
	}

	if t.nodes, err = t.threeNodesOn(ctx, networkName, t.net.Servers); err != nil {
		return err
	}
	if t.mount, err = t.newMount(ctx, 0); err != nil {
		return err
	}
	t.root = t.mount.mount
	return nil
}

func (t *testbed) close() (err error) {
	if t.peer != nil {
		err = t.peer.close()
	}
	if t.mount != nil {
		err = releaseAll([]*node{t.mount})
	}
	return errors.Join(err, releaseAll(t.nodes), t.net.Close())
}

// runRows runs each row on all testbeds in turn. A peer that fails a row gets a note.
func (b *bench) runRows(ctx context.Context, all []*testbed, rtt time.Duration) error {
	rounds := b.config.rounds
	if rtt >= longRTT {
		rounds = 1
	}
	for range rounds {
		for i := range networkRows {
			row := &networkRows[i]
			for _, t := range all {
				if !b.config.network.match.MatchString(row.name) || t.peer != nil && slices.Contains(ownRows, row.name) {
					continue
				}

				t.row, t.rtt = row, rtt
				err := row.run(t, ctx)
				if err != nil && (t.peer == nil || ctx.Err() != nil) {
					return fmt.Errorf("%s: %w", row.name, err)
				}
				if err != nil {
					b.report.notes = append(b.report.notes, fmt.Sprintf("%s has failed the row %s: %v", t.peer.name, row.name, err))
				}
			}
		}
	}
	return nil
}

// newMount starts a mount on one of the network's clients.
func (t *testbed) newMount(ctx context.Context, client int) (*node, error) {
	token, err := t.nodes[0].ask(ctx, "token", "add", "--all-files")
	if err != nil {
		return nil, err
	}
	m, err := newNode(t.config, filepath.Join(t.dir, networkName, "client"+strconv.Itoa(client+1)))
	if err != nil {
		return nil, err
	}
	if err := os.RemoveAll(m.data); err != nil { // an earlier round's credentials
		return nil, err
	}
	m.host = t.net.Clients[client]
	m.server = t.nodes[0].listen
	m.more = slices.Concat([]string{"--token", strings.TrimSpace(string(token))}, t.config.network.mountFlags)
	if _, err := m.start(ctx); err != nil {
		return nil, err
	}
	if err := fs.Sleep(ctx, cacheStart); err != nil {
		return nil, errors.Join(err, m.stop())
	}
	return m, nil
}

// remount empties the caches of the mount and of its kernel. Those of the nodes stay warm.
func (t *testbed) remount(ctx context.Context) error { return t.restartMount(ctx, false) }

// restartMount is like remount. With keepCache, a peer's mount keeps its cache folder.
func (t *testbed) restartMount(ctx context.Context, keepCache bool) error {
	if t.peer != nil {
		return t.peer.remount(ctx, keepCache)
	}
	if _, err := t.mount.restart(ctx); err != nil {
		return err
	}
	return fs.Sleep(ctx, cacheStart)
}

// scaled returns how many of n operations a row does on the present link.
func (t *testbed) scaled(n int) int {
	if t.rtt >= longRTT {
		return max(n/longLinkShare, 1)
	}
	return n
}

func (t *testbed) shape(rtt time.Duration) link.Shape {
	return link.Shape{ClientRTT: rtt, ServerRTT: nodeRTT, Mbit: t.config.network.mbit}
}

// effort is what a row's operations have caused.
type effort struct {
	link.Counts
	entries uint64 // of the raft log
}

// measure runs n operations on the shaped network, and records their rate and their round trips.
// At all other times the network runs at full speed.
func (t *testbed) measure(ctx context.Context, n int, operations func() error) (effort, error) {
	before, err := t.raftEntries(ctx)
	if err != nil {
		return effort{}, err
	}
	t.net.Set(t.shape(t.rtt))
	t.net.Take()
	took, err := timed(operations)
	counts := t.net.Take()
	t.net.Reset()
	if err != nil {
		return effort{}, err
	}
	after, err := t.raftEntries(ctx)
	if err != nil {
		return effort{}, err
	}
	var most goal
	if t.rtt >= longRTT {
		most = t.row.trips
	}
	t.record("", perSecond, goal{}, rate(n, took))
	t.record(", round trips", forEach, most, counts.RoundTrips/float64(n))
	return effort{counts, after - before}, nil
}

func (t *testbed) record(what string, u unit, g goal, value float64) {
	s := sample{metric{fmt.Sprintf("link of %v: %s%s", t.rtt, t.row.title, what), u, g}, value}
	if t.peer == nil {
		t.put(s)
		return
	}
	t.report.addOfPeer(t.peer.name, s)
	t.say.say("%s: %s", t.peer.name, describe([]sample{s}))
}

// recordEntries records the raft entries for each of n operations.
func (t *testbed) recordEntries(caused effort, n int, g goal) {
	if t.peer == nil {
		t.record(", raft entries", forEach, g, float64(caused.entries)/float64(n))
	}
}

// raftEntries returns the highest index of the raft log that a node has applied.
func (t *testbed) raftEntries(ctx context.Context) (entries uint64, err error) {
	for _, n := range t.nodes {
		out, err := n.ask(ctx, "status", "--json")
		if err != nil {
			return 0, err
		}
		var st admin.Status
		if err := json.Unmarshal(out, &st); err != nil {
			return 0, err
		}
		entries = max(entries, st.Applied)
	}
	return entries, nil
}

// input returns the path of something on the mount that several rows or rounds only read. The first
// call makes it.
func (t *testbed) input(name string, make func(path string) error) (string, error) {
	path := filepath.Join(t.root, name)
	if t.made[name] {
		return path, nil
	}
	t.made[name] = true
	return path, make(path)
}

// scratch returns a new directory on the mount.
func (t *testbed) scratch() (string, error) { return os.MkdirTemp(t.root, t.row.name+"-") }
