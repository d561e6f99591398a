package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/triggers/wake"
)

// runSchedules runs count clusters in this process. A seed decides the size of each, its workload
// and its faults: partitions, freezes, power losses, slow and failing disks, and clock jumps. No
// acknowledged write may be lost, reads must be linearizable, and a function must handle each file
// exactly once. WAKEFS_SCHEDULES overrides count, and WAKEFS_SEED sets the first seed.
//
// A seed fixes the faults, their order and their length, and each user's stream of random numbers.
// It does not fix how goroutines interleave: frozen and slow disks hold mutexes, which would stop
// the clock of testing/synctest. A slow machine takes longer, but meets the same faults and
// completes the same minimum of operations.
func runSchedules(t *testing.T, count uint64) {
	first := uint64(1)
	for name, v := range map[string]*uint64{"WAKEFS_SEED": &first, "WAKEFS_SCHEDULES": &count} {
		if s := os.Getenv(name); s != "" {
			var err error
			if *v, err = strconv.ParseUint(s, 10, 64); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
	}
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			t.Logf("WAKEFS_SEED=%d WAKEFS_SCHEDULES=1 go test ./fs/node -run '^TestSchedules$'", seed)
			newSchedule(t, seed).run()
		})
	}
}

// schedule is one cluster with its workload and faults.
type schedule struct {
	*simCluster
	t     *testing.T
	rng   *rand.Rand // owned by the test's goroutine
	begun time.Time
	users sync.WaitGroup

	mu      sync.Mutex
	trace   []string // printed on failure
	files   []string // acknowledged files in /in
	lines   map[string]bool
	names   map[string]content // possible contents of the files in /own
	history []porcupine.Operation
}

// content is the possible contents of a file after an operation with an unknown outcome. The empty
// string means no file.
type content []string

const (
	registers   = 3 // plus one that is a file's mode
	logs        = 2
	faultPeriod = 3 * time.Second
)

// scaled stretches a duration under the race detector, where nodes need several times the CPU.
// Timeouts, faults and the users' pauses stretch alike, so their ratios stay the same.
func scaled(d time.Duration) time.Duration {
	if testkit.Race {
		return 4 * d
	}
	return d
}

func newSchedule(t *testing.T, seed uint64) *schedule {
	rng := rand.New(rand.NewPCG(seed, 0))
	s := &schedule{t: t, rng: rng, begun: time.Now(), lines: make(map[string]bool), names: make(map[string]content)}
	s.simCluster = newSimCluster(t, 3+rng.IntN(3))
	pick := func(of ...time.Duration) time.Duration { return scaled(of[rng.IntN(len(of))]) }
	o := meta.Options{
		Election: pick(250, 500) * time.Millisecond, Stable: scaled(100 * time.Millisecond), Away: pick(1, 60) * time.Second,
		SessionTTL: pick(5, 30) * time.Second, ServerTTL: pick(2, 5) * time.Second, ServerAway: pick(2, 600) * time.Second,
		SnapshotBytes: 64 << 10 << rng.IntN(6), RetainBytes: 16 << 10 << rng.IntN(8), Retention: uint64(1 + rng.IntN(64)),
	}
	s.tune = func(to *meta.Options) {
		to.Election, to.Stable, to.Away = o.Election, o.Stable, o.Away
		to.SessionTTL, to.ServerTTL, to.ServerAway = o.SessionTTL, o.ServerTTL, o.ServerAway
		to.SnapshotBytes, to.RetainBytes, to.Retention = o.SnapshotBytes, o.RetainBytes, o.Retention
	}
	s.handle = func(c *wake.Context, e wake.Event) error {
		// slow enough that some calls go to other nodes
		time.Sleep(time.Duration(rand.IntN(20)) * time.Millisecond)
		w, err := c.Append("/seen/" + path.Base(e.Path))
		if err == nil {
			_, err = io.WriteString(w, "once\n")
		}
		if err == nil {
			err = w.Close()
		}
		return err
	}
	s.logf("%d nodes, election %v, away %v, sessions %v, disks %v, replaced after %v, a snapshot every %d bytes",
		len(s.nodes), o.Election, o.Away, o.SessionTTL, o.ServerTTL, o.ServerAway, o.SnapshotBytes)
	return s
}

// logf adds a line to the trace.
func (s *schedule) logf(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trace = append(s.trace, fmt.Sprintf("%7.3f "+format, append([]any{time.Since(s.begun).Seconds()}, args...)...))
}

const counter = `package main

import "github.com/wakefs/wakefs/triggers/wake"

//wake:on arrive /in/*
//wake:attempts 50
//wake:concurrency 8
func Handle(c *wake.Context, e wake.Event) error { return nil }
`

func (s *schedule) run() {
	t := s.t
	defer func() { // not Cleanup, which would retain the cluster until all schedules finish
		if t.Failed() {
			t.Log(strings.Join(s.trace, "\n"))
		}
	}()
	defer s.close()
	defer s.logRaftState()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	if err := s.bootstrap(ctx); err != nil {
		t.Fatal(err)
	}
	s.until("all nodes are in the raft configuration", func() error {
		for _, x := range s.nodes {
			if n := x.process.Load(); n.meta.Leads() {
				voters := 0
				for _, m := range n.meta.Members() {
					if m.Voter {
						voters++
					}
				}
				if voters >= 3 && len(n.meta.Members()) == len(s.nodes) {
					return nil
				}
			}
		}
		return errors.New("not yet")
	})
	files := s.nodes[0].process.Load().files
	for _, dir := range []string{"/in", "/seen", "/logs", "/own", "/tmp", "/triggers"} {
		if _, err := files.MkdirAll(ctx, &fs.Cred{}, dir, 0o777); err != nil {
			t.Fatal(err)
		}
	}
	for i := range logs {
		if err := files.WriteFile(ctx, &fs.Cred{}, fmt.Sprint("/logs/", i), nil, 0o666); err != nil {
			t.Fatal(err)
		}
	}
	for i := range registers + 1 {
		if err := files.WriteFile(ctx, &fs.Cred{}, fmt.Sprint("/register", i), []byte("0"), 0); err != nil {
			t.Fatal(err)
		}
	}
	if err := files.WriteFile(ctx, &fs.Cred{}, "/triggers/count.go", []byte(counter), 0o666); err != nil {
		t.Fatal(err)
	}
	s.until("the function is live", func() error {
		list, err := s.nodes[0].process.Load().session.Triggers(ctx)
		if err == nil && (len(list) == 0 || list[0].Version == "") {
			err = errors.New("not live")
		}
		return err
	})
	s.logf("setup is complete")

	ended := make(chan struct{})
	for i := range len(s.nodes) + 1 {
		u := &user{s: s, id: i, home: i % len(s.nodes), rng: rand.New(rand.NewPCG(s.rng.Uint64(), uint64(i)))}
		s.users.Go(func() { u.run(ended) })
	}
	endUsers := sync.OnceFunc(func() { close(ended) })
	defer endUsers()
	s.awaitWork()
	s.injectFaults()
	if t.Failed() {
		return
	}
	s.logf("all faults are undone")
	s.awaitWork()
	endUsers()
	finished := make(chan struct{})
	go func() { s.users.Wait(); close(finished) }()
	select {
	case <-finished:
	case <-time.After(2 * time.Minute):
		t.Fatal("requests still hang two minutes after the last fault")
	}
	s.logf("the users have stopped")
	s.check(ctx)
	s.logf("%d files, %d lines, %d operations of registers", len(s.files), len(s.lines), len(s.history))
	t.Log(s.trace[len(s.trace)-1])
}

// logRaftState logs each node's raft state after a failure. A high term means that no leader
// lasted.
func (s *schedule) logRaftState() {
	for _, x := range s.nodes {
		if l := x.process.Load(); l != nil && s.t.Failed() {
			st, err := l.meta.Status()
			s.logf("%s ends in term %d, led by %q, has applied %d of %d; %v",
				x.addr, st.Term, st.Leader, st.Applied, st.Commit, err)
		}
	}
}

// awaitWork waits until the users have added files and operations on registers, so that no check
// passes for lack of anything to check.
func (s *schedule) awaitWork() {
	count := func() (files, ops int) {
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(s.files), len(s.history)
	}
	files, ops := count()
	s.until("the users make progress", func() error {
		if f, o := count(); (f < files+5 || o < ops+10) && !s.t.Failed() {
			return fmt.Errorf("%d new files, %d new operations on registers", f-files, o-ops)
		}
		return nil
	})
}

func (s *schedule) until(what string, f func() error) {
	s.t.Helper()
	for end := time.Now().Add(2 * time.Minute); ; time.Sleep(10 * time.Millisecond) {
		err := f()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			s.t.Fatalf("timed out waiting until %s: %v", what, err)
		}
	}
}

func (s *schedule) upTo(most time.Duration) time.Duration {
	return time.Duration(s.rng.Int64N(int64(most)))
}

// injectFaults injects the faults of the schedule and returns when all are undone. Several nodes
// may have one at a time. Decisions use the planned time, never the clock.
func (s *schedule) injectFaults() {
	type fault struct {
		until  time.Duration // as planned
		undone chan struct{}
	}
	last := make(map[*machine]fault)
	defer func() {
		for _, f := range last {
			<-f.undone
		}
	}()
	for at := time.Duration(0); at < faultPeriod; {
		x := s.nodes[s.rng.IntN(len(s.nodes))]
		if before, ok := last[x]; at >= before.until {
			if ok {
				<-before.undone // a restart may take longer than planned
			}
			if s.t.Failed() {
				return
			}
			length, undo := s.upTo(2*time.Second), s.inject(x)
			f := fault{at + length, make(chan struct{})}
			last[x] = f
			time.AfterFunc(scaled(length), func() {
				defer close(f.undone)
				undo()
				s.logf("%s has recovered", x.addr)
			})
		}
		pause := s.upTo(600 * time.Millisecond)
		time.Sleep(scaled(pause))
		at += pause
	}
}

// inject injects a fault into a healthy node.
func (s *schedule) inject(x *machine) (undo func()) {
	l := x.process.Load()
	name := x.addr
	switch s.rng.IntN(8) {
	case 0, 1:
		s.logf("%s loses power", name)
		// its own stream: how much it draws depends on timing
		x.kill(rand.New(rand.NewPCG(s.rng.Uint64(), 0)))
		undo = func() { s.restart(x) }
	case 2:
		o := s.nodes[s.rng.IntN(len(s.nodes))]
		s.logf("%s and %s are partitioned", name, o.addr)
		s.net.Partition(x.addr, o.addr, true)
		undo = func() { s.net.Partition(x.addr, o.addr, false) }
	case 3:
		s.logf("%s is isolated", name)
		s.cutOff(x, true)
		undo = func() { s.cutOff(x, false) }
	case 4:
		s.logf("%s freezes", name)
		thaw := make(chan struct{})
		for _, d := range []*disk.Faulty{l.data, l.disk} {
			d.Add(disk.Fault{Hook: func() { <-thaw }})
		}
		s.cutOff(x, true)
		undo = func() {
			l.data.Heal()
			l.disk.Heal()
			close(thaw)
			s.cutOff(x, false)
		}
	case 5:
		d := []*disk.Faulty{l.data, l.disk}[s.rng.IntN(2)]
		each := scaled(time.Duration(1+s.rng.IntN(200)) * time.Millisecond)
		s.logf("a disk of %s takes %v for each sync (metadata disk: %v)", name, each, d == l.data)
		d.Add(disk.Fault{Op: disk.OpSync, Hook: func() { time.Sleep(each) }})
		undo = d.Heal
	case 6:
		op := []disk.Op{disk.OpSync, disk.OpWrite, disk.OpRead}[s.rng.IntN(3)]
		s.logf("the data disk of %s fails every %s", name, op)
		l.disk.Add(disk.Fault{Op: op, Err: syscall.EIO})
		undo = l.disk.Heal
	case 7:
		step := s.upTo(4*time.Hour) - 2*time.Hour
		if s.rng.IntN(2) == 0 {
			step /= 1000
		}
		s.logf("the clock of %s jumps by %v", name, step)
		x.skew.Add(int64(step))
		undo = func() {} // the skew stays
	}
	return undo
}

func (s *schedule) cutOff(x *machine, on bool) {
	for _, o := range s.nodes {
		if o != x {
			s.net.Partition(x.addr, o.addr, on)
		}
	}
}

func (s *schedule) restart(x *machine) {
	s.logf("%s is started", x.addr)
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	defer cancel()
	if err := x.start(ctx); err != nil {
		s.t.Errorf("%s does not start: %v", x.addr, err)
	}
}

// user is a program that uses the file system of a node.
type user struct {
	s        *schedule
	id, home int
	rng      *rand.Rand
	n        int
}

func (u *user) run(ended <-chan struct{}) {
	for {
		select {
		case <-ended:
			return
		default:
		}
		time.Sleep(scaled(time.Duration(u.rng.IntN(30)) * time.Millisecond))
		at := u.home
		if u.rng.IntN(8) == 0 {
			at = u.rng.IntN(len(u.s.nodes))
		}
		l := u.s.nodes[at].process.Load()
		if l == nil {
			continue
		}
		u.n++
		switch u.rng.IntN(12) {
		case 0, 1, 2:
			u.deliver(l)
		case 3, 4:
			u.append(l)
		case 5, 6:
			u.write(l)
		case 7, 8:
			u.read(l)
		case 9, 10:
			u.changeOwn(l)
		case 11:
			u.readBack(l)
		}
	}
}

// acked reports whether an operation was acknowledged. If not, its outcome is unknown, which is an
// error unless the node was killed.
func (u *user) acked(l *process, what string, err error) bool {
	if l.dead.Load() {
		return false
	}
	if err != nil {
		u.s.logf("%s: %s by user %d: %v", l.addr, what, u.id, err)
		u.s.t.Errorf("%s: %s: %v", l.addr, what, err)
	}
	return err == nil
}

// contentOf returns the content for a name: up to 100 KB, and occasionally several stripes.
func contentOf(name string) []byte {
	h := fnv.New64a()
	_, _ = io.WriteString(h, name) // never fails
	rng := rand.New(rand.NewPCG(h.Sum64(), 1))
	n := rng.IntN(100<<10) >> rng.IntN(12)
	if rng.IntN(60) == 0 {
		n += 2*fs.MaxStripe + rng.IntN(fs.MaxStripe)
	}
	b := make([]byte, n)
	for i := 0; i < len(b); i += 64 {
		b[i] = byte(rng.Uint32())
	}
	return b
}

// deliver writes a file that wakes the function.
func (u *user) deliver(l *process) {
	name := fmt.Sprintf("%d.%d", u.id, u.n)
	if u.acked(l, "writing "+name, l.files.WriteFile(l.ctx, &fs.Cred{}, "/in/"+name, contentOf(name), 0o666)) {
		u.s.mu.Lock()
		u.s.files = append(u.s.files, name)
		u.s.mu.Unlock()
	}
}

// readBack reads a recently acknowledged file on any node.
func (u *user) readBack(l *process) {
	u.s.mu.Lock()
	name := ""
	if n := len(u.s.files); n > 0 {
		name = u.s.files[n-1-u.rng.IntN(min(n, 5))]
	}
	u.s.mu.Unlock()
	if name == "" {
		return
	}
	b, err := readFile(l.ctx, l.files, "/in/"+name)
	if u.acked(l, "reading "+name, err) && !bytes.Equal(b, contentOf(name)) {
		u.s.t.Errorf("%s on %s: the %d bytes read differ from the %d written", name, l.addr, len(b), len(contentOf(name)))
	}
}

func readFile(ctx context.Context, c *client.Client, name string) ([]byte, error) {
	a, err := c.Resolve(ctx, name, true)
	if err != nil {
		return nil, err
	}
	return c.ReadFile(ctx, a.Ino, 1<<30)
}

// append appends a line to a file that all users append to.
func (u *user) append(l *process) {
	line := fmt.Sprintf("%d %d.%d\n", u.rng.IntN(logs), u.id, u.n)
	u.s.mu.Lock()
	u.s.lines[line] = false
	u.s.mu.Unlock()
	if u.acked(l, "appending "+line, appendLine(l.ctx, l.files, "/logs/"+line[:1], line)) {
		u.s.mu.Lock()
		u.s.lines[line] = true
		u.s.mu.Unlock()
	}
}

func appendLine(ctx context.Context, c *client.Client, name, line string) error {
	a, err := c.Resolve(ctx, name, true)
	if err != nil {
		return err
	}
	h, _, err := c.Open(ctx, &fs.Cred{}, a.Ino, client.Write|client.Append)
	if err != nil {
		return err
	}
	err = h.WriteAt(ctx, []byte(line), 0, true)
	if err == nil {
		err = h.Flush(ctx)
	}
	return errors.Join(err, h.Release(ctx))
}

// register is a read or an atomic replacement of a file.
type register struct {
	name  string
	write bool
	value string
}

var registerModel = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		by := make([][]porcupine.Operation, registers+1)
		for _, op := range history {
			i := op.Input.(register).name[0] - '0'
			by[i] = append(by[i], op)
		}
		return by
	},
	Init: func() any { return "0" },
	Step: func(state, input, output any) (bool, any) {
		if in := input.(register); in.write {
			return true, in.value
		}
		return state == output, state
	},
	DescribeOperation: func(input, output any) string {
		in := input.(register)
		if in.write {
			return "write " + in.value
		}
		return fmt.Sprint("read ", output)
	},
}

func (u *user) since() int64 { return time.Since(u.s.begun).Nanoseconds() }

func (u *user) note(op porcupine.Operation) {
	u.s.mu.Lock()
	defer u.s.mu.Unlock()
	u.s.history = append(u.s.history, op)
}

// write replaces a register by renaming a new file over it.
func (u *user) write(l *process) {
	r := u.rng.IntN(registers + 1)
	in := register{name: fmt.Sprint(r), write: true, value: fmt.Sprintf("%d.%d", u.id, u.n)}
	tmp := "/tmp/" + in.value
	set := func() error { return rename(l.ctx, l.files, tmp, "/register"+in.name) }
	if r == registers {
		mode := uint32(u.rng.IntN(0o777))
		in.value = fmt.Sprint(mode)
		set = func() error { return chmod(l.ctx, l.files, "/register"+in.name, mode) }
	} else if !u.acked(l, "writing "+tmp, l.files.WriteFile(l.ctx, &fs.Cred{}, tmp, []byte(in.value), 0o666)) {
		return
	}
	op := porcupine.Operation{ClientId: u.id, Input: in, Call: u.since()}
	if u.acked(l, "replacing register "+in.name, set()) {
		op.Return = u.since()
	} else { // it may take effect at any later time
		op.ClientId, op.Return = 1000+u.id*100000+u.n, 1<<62
	}
	u.note(op)
}

// rename renames a file and waits until that is durable.
func rename(ctx context.Context, c *client.Client, from, to string) error {
	a, x, err := c.Parent(ctx, from)
	if err != nil {
		return err
	}
	b, y, err := c.Parent(ctx, to)
	if err != nil {
		return err
	}
	if _, err := c.Rename(ctx, &fs.Cred{}, &fs.Rename{Parent: a.Ino, Name: x, NewParent: b.Ino, NewName: y}); err != nil {
		return err
	}
	return c.Meta().Sync(ctx)
}

func chmod(ctx context.Context, c *client.Client, name string, mode uint32) error {
	a, err := c.Resolve(ctx, name, true)
	if err != nil {
		return err
	}
	if _, err := c.SetAttr(ctx, &fs.Cred{}, &fs.SetAttr{Ino: a.Ino, Set: fs.SetMode, Mode: mode}); err != nil {
		return err
	}
	return c.Meta().Sync(ctx)
}

func (u *user) read(l *process) {
	r := u.rng.IntN(registers + 1)
	in := register{name: fmt.Sprint(r)}
	op := porcupine.Operation{ClientId: u.id, Input: in, Call: u.since()}
	var b []byte
	var err error
	if r == registers {
		var a fs.Attr
		a, err = l.files.Resolve(l.ctx, "/register"+in.name, true)
		b = fmt.Append(nil, a.Mode&0o777)
	} else {
		b, err = readFile(l.ctx, l.files, "/register"+in.name)
	}
	if fs.KindOf(err) == fs.KindNotFound { // replaced between lookup and open; a kernel would retry
		return
	}
	if err == nil {
		// the value may be this node's unsynced write, which a crash loses
		err = l.files.Meta().Sync(l.ctx)
	}
	if u.acked(l, "reading register "+in.name, err) {
		op.Output, op.Return = string(b), u.since()
		u.note(op)
	}
}

// changeOwn creates, renames or removes a file that no other user touches.
func (u *user) changeOwn(l *process) {
	s := u.s
	name := func() string { return fmt.Sprintf("/own/%d.%d", u.id, u.rng.IntN(4)) }
	from, to := name(), name()
	s.mu.Lock()
	was, then := s.names[from], s.names[to]
	s.mu.Unlock()
	if was == nil {
		was = content{""}
	}
	if then == nil {
		then = content{""}
	}
	set := func(name string, c content) {
		s.mu.Lock()
		s.names[name] = c
		s.mu.Unlock()
	}
	sure := len(was) == 1 && len(then) == 1
	switch {
	case !sure || was[0] == "": // overwrite whatever was there
		text := fmt.Sprintf("%d.%d", u.id, u.n)
		set(from, append(slices.Clone(was), text, "part"))
		if u.acked(l, "making "+from, l.files.WriteFile(l.ctx, &fs.Cred{}, from, []byte(text), 0o666)) {
			set(from, content{text})
		}
	case u.rng.IntN(2) == 0:
		set(from, content{was[0], ""})
		dir, base, err := l.files.Parent(l.ctx, from)
		if err == nil {
			_, err = l.files.Unlink(l.ctx, &fs.Cred{}, dir.Ino, base, false)
		}
		if err == nil {
			err = l.files.Meta().Sync(l.ctx)
		}
		if u.acked(l, "removing "+from, err) {
			set(from, content{""})
		}
	case from != to:
		set(from, content{was[0], ""})
		set(to, content{then[0], was[0]})
		if u.acked(l, "moving "+from+" to "+to, rename(l.ctx, l.files, from, to)) {
			set(from, content{""})
			set(to, content{was[0]})
		}
	}
}

// check verifies on every node that all acknowledged operations took effect.
func (s *schedule) check(ctx context.Context) {
	t := s.t
	if got := porcupine.CheckOperationsTimeout(registerModel, s.history, time.Minute); got != porcupine.Ok {
		t.Errorf("the history of %d operations is %v", len(s.history), got)
		for _, op := range s.history {
			s.trace = append(s.trace,
				fmt.Sprintf("%v %.4f to %.4f: %s", op.ClientId, float64(op.Call)/1e9, float64(op.Return)/1e9,
					op.Input.(register).name+" "+registerModel.DescribeOperation(op.Input, op.Output)))
		}
	}
	var first *process
	s.until("the functions are idle", func() error {
		first = s.nodes[0].process.Load()
		list, err := first.session.Triggers(ctx)
		if err == nil && (list[0].Stats.Backlog != 0 || list[0].Stats.Dead != 0) {
			err = fmt.Errorf("%+v", list[0].Stats)
		}
		return err
	})
	for _, x := range s.nodes {
		s.compare(ctx, x.process.Load())
	}
	for _, name := range s.files {
		// if its writer was killed before the release, only after the session expires
		s.until(name+" was seen", func() error {
			_, err := readFile(ctx, first.files, "/seen/"+name)
			return err
		})
	}
	dir, err := first.files.Resolve(ctx, "/seen", true)
	if err != nil {
		t.Fatal(err)
	}
	list, err := first.session.ReadDir(ctx, dir.Ino, "", 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range list {
		if b, err := readFile(ctx, first.files, "/seen/"+d.Name); err != nil || string(b) != "once\n" {
			t.Errorf("the function saw %s %q, %v", d.Name, b, err)
		}
	}
	s.until("all replicas are equal", func() error {
		sums := make(map[[2]uint64]bool)
		for _, x := range s.nodes {
			at, sum, err := x.process.Load().meta.Digest()
			if err != nil {
				return err
			}
			sums[[2]uint64{at, uint64(sum)}] = true
		}
		if len(sums) > 1 {
			return fmt.Errorf("%v", sums)
		}
		return nil
	})
}

// compare reads and verifies all files on one node.
func (s *schedule) compare(ctx context.Context, l *process) {
	t := s.t
	for _, name := range s.files {
		if b, err := readFile(ctx, l.files, "/in/"+name); err != nil || !bytes.Equal(b, contentOf(name)) {
			t.Errorf("%s on %s: %d bytes of %d, %v", name, l.addr, len(b), len(contentOf(name)), err)
		}
	}
	times := make(map[string]int)
	for i := range logs {
		b, err := readFile(ctx, l.files, fmt.Sprint("/logs/", i))
		if err != nil {
			t.Errorf("log %d on %s: %v", i, l.addr, err)
		}
		for line := range strings.Lines(string(b)) {
			if times[line]++; line[:1] != fmt.Sprint(i) {
				t.Errorf("log %d on %s has %q", i, l.addr, line)
			}
		}
	}
	for line, n := range times {
		if _, known := s.lines[line]; !known || n > 1 {
			t.Errorf("line %q is there %d times on %s", line, n, l.addr)
		}
	}
	for line, done := range s.lines {
		if done && times[line] == 0 {
			t.Errorf("line %q is lost on %s", line, l.addr)
		}
	}
	for name, may := range s.names {
		b, err := readFile(ctx, l.files, name)
		if fs.KindOf(err) == fs.KindNotFound {
			err = nil
		}
		if err != nil || !slices.Contains(may, string(b)) && !(slices.Contains(may, "part") && len(b) == 0) {
			t.Errorf("%s on %s has %q, %v, and not one of %q", name, l.addr, b, err, may)
		}
	}
}
