//go:build sim

package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"

	"math/rand/v2"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/wake"
)

// workload is what the users have done, for the final check.
type workload struct {
	stirred chan struct{} // closed and replaced when something is about to happen; guarded by wmu
	ticks   atomic.Int64  // calls of the scheduled function

	spent atomic.Int64 // bytes; see affords
	named atomic.Int64 // snapshots that may exist

	ledger ledger

	wmu     sync.Mutex
	files   []string // acknowledged files in /in
	lines   map[string]bool
	names   map[string]content // possible contents of the files in /own
	history []porcupine.Operation
}

func (w *workload) init() {
	w.stirred, w.lines, w.names = make(chan struct{}), make(map[string]bool), make(map[string]content)
	w.ledger.items = make(map[string][]*revision)
}

// content is the possible contents of a file after an operation with an unknown outcome. The empty
// string means no file.
type content []string

const (
	registers = 3 // plus one that is a file's mode
	logs      = 2
	users     = 4
)

// scriptWith returns the source of a function with directives. Its body is simulation.handler.
func scriptWith(directives ...string) []byte {
	head, handler := strings.Join(directives, "\n//wake:"), "Handle(c *wake.Context, e wake.Event)"
	if strings.Contains(head, "batch") {
		handler = "HandleBatch(c *wake.Context, e []wake.Event)"
	}
	return fmt.Appendf(nil, "package main\n\nimport %q\n\n//wake:%s\nfunc %s error { return nil }\n",
		"github.com/wakefs/wakefs/triggers/wake", head, handler)
}

// handle counts the calls of the schedule, and appends a line for each file that arrives.
func (s *simulation) handle(c *wake.Context, e wake.Event) error {
	if e.Path == "" {
		s.ticks.Add(1)
		return nil
	}
	if path.Dir(e.Path) == "/spoil" {
		return spoil(c, e)
	}
	// some calls go to other nodes
	time.Sleep(time.Duration(len(contentOf(e.Path))%20) * time.Millisecond)
	w, err := c.Append("/seen/" + path.Base(e.Path))
	if err == nil {
		_, err = io.WriteString(w, "once\n")
	}
	if err == nil {
		err = w.Close()
	}
	return err
}

// prepareFiles creates the users' folders and shared files, and the functions.
func (s *simulation) prepareFiles() {
	p := s.running()[0]
	write := func(name string, b []byte, mode uint32) {
		s.must("writing "+name, p.files.WriteFile(p.ctx, &fs.Cred{}, name, b, mode))
	}
	for _, dir := range []string{"/in", "/seen", "/logs", "/own", "/tmp", "/kept", "/spoil"} {
		_, err := p.files.MkdirAll(p.ctx, &fs.Cred{}, dir, 0o777)
		s.must("creating "+dir, err)
	}
	for i := range logs {
		write(fmt.Sprint("/logs/", i), nil, 0o666)
	}
	for i := range registers + 1 {
		write(fmt.Sprint("/register", i), []byte("0"), 0)
		s.ledger.begin("0", fmt.Sprint("/register", i)).ack()
	}
	pace := pick(s.rng, "concurrency 8", "settle 2s", "batch 5 2s")
	s.logf("the function has //wake:%s", pace)
	write("/triggers/count.go", scriptWith("on arrive /in/*", "attempts 50", pace), 0o644)
	write("/triggers/spoil.go", scriptWith("on arrive /spoil/*", "attempts 50"), 0o644)
	write("/triggers/tick.go", scriptWith(`every "@every 20s"`), 0o644)
	s.until("the functions are live", func() error {
		list, err := command[[]admin.Function](p, "trigger.list", struct{}{})
		notLive := func(f admin.Function) bool { return f.State != admin.StateLive }
		if err == nil && (len(list) != 3 || slices.ContainsFunc(list, notLive)) {
			err = fmt.Errorf("%+v", list)
		}
		return err
	})
}

// stir makes the users busy for a moment, and returns in the middle of that. Between such bursts
// they do little, so that long outages cost little CPU.
func (s *simulation) stir(rng *rand.Rand) {
	s.wmu.Lock()
	close(s.stirred)
	s.stirred = make(chan struct{})
	s.wmu.Unlock()
	time.Sleep(upTo(rng, 40*time.Millisecond))
}

// awaitWork waits until the users have added files and operations on registers, so that no check
// passes for lack of anything to check.
func (s *simulation) awaitWork() {
	count := func() (files, ops int) {
		s.wmu.Lock()
		defer s.wmu.Unlock()
		return len(s.files), len(s.history)
	}
	files, ops := count()
	s.until("the users make progress", func() error {
		s.stir(s.rng)
		if f, o := count(); f < files+5 || o < ops+10 {
			return fmt.Errorf("%d new files, %d new operations on registers", f-files, o-ops)
		}
		return nil
	})
}

func (s *simulation) runUsers(seed uint64) func(done <-chan struct{}) {
	return func(done <-chan struct{}) {
		var all sync.WaitGroup
		for i := range users {
			u := &user{s: s, id: i, rng: rand.New(rand.NewPCG(seed, uint64(i)))}
			all.Go(func() { u.run(done) })
		}
		all.Wait()
	}
}

// user is a program that uses the file system on any node or mount.
type user struct {
	s     *simulation
	id    int
	rng   *rand.Rand
	n     int       // operations so far
	begun time.Time // of the current one
}

func (u *user) run(done <-chan struct{}) {
	for {
		u.s.wmu.Lock()
		stirred := u.s.stirred
		u.s.wmu.Unlock()
		burst := 1
		select {
		case <-done:
			return
		case <-stirred:
			burst = 5
		case <-time.After(upTo(u.rng, 20*time.Second)):
		}
		for range burst {
			time.Sleep(upTo(u.rng, 20*time.Millisecond))
			u.step()
		}
	}
}

// step performs one random operation.
func (u *user) step() {
	u.s.idle.RLock()
	defer u.s.idle.RUnlock()
	running := u.s.running()
	if len(running) == 0 {
		return
	}
	l := pick(u.rng, running...)
	u.n, u.begun = u.n+1, time.Now()
	defer u.s.expect(fmt.Sprintf("operation %d.%d on %s returns", u.id, u.n, l.addr))()
	pick(u.rng, u.deliver, u.deliver, u.deliver, u.append, u.append, u.write, u.write, u.read, u.read,
		u.changeOwn, u.changeOwn, u.readBack)(l)
}

// acked reports whether an operation was acknowledged. If not, its outcome is unknown. An error
// needs a reason: operations wait for unreachable nodes, however long that takes.
func (u *user) acked(l *process, what string, err error) bool {
	if l.ended.Load() {
		return false
	}
	if err == nil {
		return true
	}
	u.s.logf("%s: %s failed: %v", l.addr, strings.TrimSpace(what), err)
	since := u.begun.Add(-faultEcho)
	if errors.Is(err, errEarlier) {
		since = u.s.begun
	}
	if fs.KindOf(err) == fs.KindNoSpace && u.s.spaceIsTaken() {
		u.s.beginFault("", diskFull)()
	}
	if !u.s.explains(since, err) {
		u.s.fatalf("no fault explains that error")
	}
	return false
}

// errEarlier marks the error of a Sync, which may concern any earlier change on that mount.
var errEarlier = errors.New("an earlier change is lost")

func syncAll(ctx context.Context, c *client.Client) error {
	if err := c.Meta().Sync(ctx); err != nil {
		return fmt.Errorf("%w: %w", err, errEarlier)
	}
	return nil
}

// faultEcho is how long after its end a disk's fault may still cause errors.
const faultEcho = 15 * time.Second

// contentOf returns the content for a name: up to 100 KB, and occasionally two stripes.
func contentOf(name string) []byte {
	h := fnv.New64a()
	_, _ = io.WriteString(h, name) // never fails
	rng := rand.New(rand.NewPCG(h.Sum64(), 1))
	n := rng.IntN(100<<10) >> rng.IntN(12)
	if rng.IntN(200) == 0 {
		n += fs.MaxStripe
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
	if !u.s.affords(name) {
		return
	}
	change := u.s.ledger.beginFile("/in/"+name, contentOf(name))
	if u.acked(l, "writing "+name, l.files.WriteFile(l.ctx, &fs.Cred{}, "/in/"+name, contentOf(name), 0o666)) {
		change.ack()
		u.s.wmu.Lock()
		u.s.files = append(u.s.files, name)
		u.s.wmu.Unlock()
	}
}

// readBack reads a recently acknowledged file on any node.
func (u *user) readBack(l *process) {
	u.s.wmu.Lock()
	name := ""
	if n := len(u.s.files); n > 0 {
		name = u.s.files[n-1-u.rng.IntN(min(n, 5))]
	}
	u.s.wmu.Unlock()
	if name == "" {
		return
	}
	b, err := readFile(l.ctx, l.files, "/in/"+name)
	if u.acked(l, "reading "+name, err) && !bytes.Equal(b, contentOf(name)) {
		u.s.fatalf("%s on %s: the %d bytes read differ from the %d written", name, l.addr, len(b), len(contentOf(name)))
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
	u.s.wmu.Lock()
	u.s.lines[line] = false
	u.s.wmu.Unlock()
	change := u.s.ledger.begin(line, lineItem(line))
	if u.acked(l, "appending "+line, appendLine(l.ctx, l.files, "/logs/"+line[:1], line)) {
		change.ack()
		u.s.wmu.Lock()
		u.s.lines[line] = true
		u.s.wmu.Unlock()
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
	u.s.wmu.Lock()
	defer u.s.wmu.Unlock()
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
	op := porcupine.Operation{ClientId: u.id, Input: in, Call: u.since(), Metadata: l.addr}
	change := new(revision) // the ledger has no modes
	if r < registers {
		change = u.s.ledger.begin(in.value, "/register"+in.name)
	}
	if u.acked(l, "replacing register "+in.name, set()) {
		change.ack()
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
	return syncAll(ctx, c)
}

func chmod(ctx context.Context, c *client.Client, name string, mode uint32) error {
	a, err := c.Resolve(ctx, name, true)
	if err != nil {
		return err
	}
	if _, err := c.SetAttr(ctx, &fs.Cred{}, &fs.SetAttr{Ino: a.Ino, Set: fs.SetMode, Mode: mode}); err != nil {
		return err
	}
	return syncAll(ctx, c)
}

func (u *user) read(l *process) {
	r := u.rng.IntN(registers + 1)
	in := register{name: fmt.Sprint(r)}
	op := porcupine.Operation{ClientId: u.id, Input: in, Call: u.since(), Metadata: l.addr}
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
		err = syncAll(l.ctx, l.files)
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
	s.wmu.Lock()
	was, then := s.names[from], s.names[to]
	s.wmu.Unlock()
	if was == nil {
		was = content{""}
	}
	if then == nil {
		then = content{""}
	}
	set := func(name string, c content) {
		s.wmu.Lock()
		s.names[name] = c
		s.wmu.Unlock()
	}
	sure := len(was) == 1 && len(then) == 1
	switch {
	case !sure || was[0] == "": // overwrite whatever was there
		text := fmt.Sprintf("%d.%d", u.id, u.n)
		set(from, append(slices.Clone(was), text, "part"))
		change := s.ledger.beginFile(from, []byte(text))
		if u.acked(l, "making "+from, l.files.WriteFile(l.ctx, &fs.Cred{}, from, []byte(text), 0o666)) {
			change.ack()
			set(from, content{text})
		}
	case u.rng.IntN(2) == 0:
		set(from, content{was[0], ""})
		change := s.ledger.begin(noValue, from)
		dir, base, err := l.files.Parent(l.ctx, from)
		if err == nil {
			_, err = l.files.Unlink(l.ctx, &fs.Cred{}, dir.Ino, base, false)
		}
		if err == nil {
			err = syncAll(l.ctx, l.files)
		}
		if u.acked(l, "removing "+from, err) {
			change.ack()
			set(from, content{""})
		}
	case from != to:
		set(from, content{was[0], ""})
		set(to, content{then[0], was[0]})
		departure := s.ledger.begin(noValue, from)
		arrival := s.ledger.begin(was[0], to)
		if u.acked(l, "moving "+from+" to "+to, rename(l.ctx, l.files, from, to)) {
			departure.ack()
			arrival.ack()
			set(from, content{""})
			set(to, content{was[0]})
		}
	}
}
