package meta

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// registerInput is an operation on one of several registers.
type registerInput struct {
	register int
	write    bool
	value    int64
}

// registerModel is a register with the initial value 0. An operation's output is the value read.
var registerModel = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		by := map[int][]porcupine.Operation{}
		for _, op := range history {
			r := op.Input.(registerInput).register
			by[r] = append(by[r], op)
		}
		var out [][]porcupine.Operation
		for _, ops := range by {
			out = append(out, ops)
		}
		return out
	},
	Init: func() any { return int64(0) },
	Step: func(state, input, output any) (bool, any) {
		in := input.(registerInput)
		if in.write {
			return true, in.value
		}
		return output.(int64) == state.(int64), state
	},
}

// TestLinearizable has clients read and write the mtimes of some files while nodes are isolated and
// restarted, and checks the history.
func TestLinearizable(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	rng := testkit.Rand(t)
	const registers, clients = 3, 4
	c := newCluster(t, 3, func(o *Options) { o.SnapshotBytes, o.RetainBytes, o.Retention = 4<<10, 4<<10, 8 })
	setup := c.client("setup")
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	var inos []fs.Ino
	for i := range registers {
		res, err := setup.propose(ctx, &fs.Alloc{Inos: 1, Stripes: 1})
		if err != nil {
			t.Fatal(err)
		}
		ino := fs.Ino(res.Ops[0].ID)
		inos = append(inos, ino)
		_, err = setup.propose(ctx,
			&fs.Create{Parent: fs.RootIno, Name: fmt.Sprint(i), Ino: ino, Mode: fs.ModeRegular | 0o644},
			&fs.SetAttr{Ino: ino, Set: fs.SetMtime, Mtime: 0})
		if err != nil {
			t.Fatal(err)
		}
	}
	var mu sync.Mutex
	var history []porcupine.Operation
	var completed atomic.Int64
	start := time.Now()
	running, stop := context.WithCancel(ctx)
	defer stop()
	var wg sync.WaitGroup
	for id := range clients {
		k := c.client(fmt.Sprint("client", id))
		rng := rand.New(rand.NewPCG(rng.Uint64(), uint64(id)))
		wg.Go(func() {
			for n := int64(1); running.Err() == nil; n++ {
				think(rng)
				in := registerInput{register: rng.IntN(registers), write: rng.IntN(2) == 0, value: n*clients + int64(id)}
				op := porcupine.Operation{ClientId: id, Input: in, Call: time.Since(start).Nanoseconds(), Output: int64(0)}
				var err error
				if in.write {
					// Once begun, a write is replayed until it is acknowledged.
					_, err = k.propose(ctx, &fs.SetAttr{Ino: inos[in.register], Set: fs.SetMtime, Mtime: in.value})
				} else {
					err = k.do(ctx, func(ctx context.Context, m fs.Meta) error {
						a, err := m.GetAttr(ctx, inos[in.register])
						op.Output = a.Mtime
						return err
					})
				}
				if err != nil {
					t.Errorf("client %d: %v", id, err)
					return
				}
				op.Return = time.Since(start).Nanoseconds()
				mu.Lock()
				history = append(history, op)
				mu.Unlock()
				completed.Add(1)
			}
		})
	}
	c.injectFaults(rng, 8, &completed)
	stop()
	wg.Wait()
	checkHistory(t, history)
	c.converge()
}

// think pauses between two operations of a client, so that clients do not saturate the processor.
func think(rng *rand.Rand) { time.Sleep(time.Duration(rng.IntN(4000)) * time.Microsecond) }

// progress waits until the clients have completed 50 more operations. With it between two faults,
// a slow machine takes longer but checks no less.
func progress(t *testing.T, completed *atomic.Int64) {
	t.Helper()
	want := completed.Load() + 50
	until(t, "the clients make progress", func() bool { return completed.Load() >= want || t.Failed() })
}

// checkHistory checks that a history is linearizable, and that reads in it saw writes.
func checkHistory(t *testing.T, history []porcupine.Operation) {
	t.Helper()
	seen := make(map[int64]bool)
	for _, op := range history {
		if !op.Input.(registerInput).write {
			seen[op.Output.(int64)] = true
		}
	}
	t.Logf("%d operations; reads saw %d values", len(history), len(seen))
	if len(seen) < 20 {
		t.Errorf("reads saw only %d values, too few to check", len(seen))
	}
	if got := porcupine.CheckOperationsTimeout(registerModel, history, testkit.Patience); got != porcupine.Ok {
		t.Errorf("the history of %d operations is %v", len(history), got)
	}
}

// TestLinearizableMounts is TestLinearizable as mounts see it: they write and read over the wire
// while nodes stop, freeze and are partitioned.
func TestLinearizableMounts(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	rng := testkit.Rand(t)
	const registers, clients = 3, 3
	g := newGrid(t)
	nodes := []*gridNode{g.add("n1", false), g.add("n2", true), g.add("n3", true)}
	for _, x := range nodes {
		x.start()
	}
	g.leader(3)
	_, setup := g.client()
	var inos []fs.Ino
	for i := range registers {
		tx := createTx(t, setup, fs.RootIno, fmt.Sprint(i))
		inos = append(inos, tx.Ops[0].(*fs.Create).Ino)
		tx.Ops = append(tx.Ops, &fs.SetAttr{Ino: inos[i], Set: fs.SetMtime, Mtime: 0})
		if _, err := setup.Propose(t.Context(), tx, fs.Committed); err != nil {
			t.Fatal(err)
		}
	}
	var mu sync.Mutex
	var history []porcupine.Operation
	var completed atomic.Int64
	start := time.Now()
	running, stop := context.WithCancel(t.Context())
	defer stop()
	var wg sync.WaitGroup
	for id := range clients {
		_, s := g.client()
		rng := rand.New(rand.NewPCG(rng.Uint64(), uint64(id)))
		wg.Go(func() {
			for n := int64(1); running.Err() == nil; n++ {
				think(rng)
				in := registerInput{register: rng.IntN(registers), write: rng.IntN(2) == 0, value: n*clients + int64(id)}
				op := porcupine.Operation{ClientId: id, Input: in, Call: time.Since(start).Nanoseconds(), Output: int64(0)}
				if in.write {
					// A mount may return once a Tx is accepted, and replays it if it is lost before
					// Sync.
					wait := fs.Wait(rng.IntN(2))
					if _, err := s.Propose(t.Context(), &fs.Tx{
						Time: 1,
						Ops:  []fs.Op{&fs.SetAttr{Ino: inos[in.register], Set: fs.SetMtime, Mtime: in.value}},
					}, wait); err != nil {
						t.Errorf("client %d: %v", id, err)
						return
					}
					if err := s.Sync(t.Context()); err != nil {
						t.Errorf("client %d: sync: %v", id, err)
						return
					}
				} else {
					until(t, "a read", func() bool {
						a, err := s.GetAttr(t.Context(), inos[in.register])
						op.Output = a.Mtime
						return err == nil
					})
				}
				op.Return = time.Since(start).Nanoseconds()
				mu.Lock()
				history = append(history, op)
				mu.Unlock()
				completed.Add(1)
			}
		})
	}
	for fault := range 6 {
		progress(t, &completed)
		x := nodes[rng.IntN(len(nodes))]
		if fault%2 == 0 {
			x = g.leader(3)
		}
		switch pause := time.Duration(rng.IntN(2500)) * time.Millisecond; rng.IntN(4) {
		case 0:
			x.stop()
			time.Sleep(pause)
			x.start()
		case 1:
			x.cutOff(true)
			time.Sleep(pause)
			x.cutOff(false)
		default: // clients still reach the old leader while there is a new one
			x.partition(true)
			time.Sleep(pause)
			x.partition(false)
		}
	}
	progress(t, &completed)
	stop()
	wg.Wait()
	checkHistory(t, history)
	g.leader(3)
	g.converged()
}
