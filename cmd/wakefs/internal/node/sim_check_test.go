//go:build sim

package node

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"math/rand/v2"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// check verifies the cluster after all faults, chores and operations have ended.
func (s *simulation) check() {
	s.checkRegisters()
	operator{s, s.rng}.awaitHealth()
	s.archivist.finishMishap()
	for _, p := range s.running() {
		s.compare(p)
		s.archivist.check(p)
		s.overwriter.check(p)
		s.must("writing on "+p.addr, p.files.WriteFile(p.ctx, &fs.Cred{}, "/tmp/last", make([]byte, 200<<10), 0o666))
	}
	s.checkFunctions()
	s.until("fsck finds nothing", s.intact)
}

func (s *simulation) checkRegisters() {
	if porcupine.CheckOperations(registerModel, s.history) {
		return
	}
	for _, op := range s.history {
		s.logf("%v %.4f to %.4f: %s %s", op.Metadata, float64(op.Call)/1e9, float64(op.Return)/1e9,
			op.Input.(register).name, registerModel.DescribeOperation(op.Input, op.Output))
	}
	s.fatalf("the history of the registers is not linearizable")
}

// healthy returns an error unless every node reports that all nodes are present, and that nothing
// is left to move or repair.
func (s *simulation) healthy() error {
	nodes := s.nodes()
	for _, x := range nodes {
		p := x.proc.Load()
		st, err := s.judgedStatus(p)
		if err != nil {
			return fmt.Errorf("status on %s: %w", p.addr, err)
		}
		moving := slices.ContainsFunc(st.Groups, func(g admin.Group) bool { return len(g.Next) > 0 })
		if !st.Healthy || st.Degraded > 0 || st.Unreadable > 0 || moving || !st.Writable() {
			return fmt.Errorf("%s has the problems %q and the groups %v", p.addr, st.Problems, st.Groups)
		}
		list, err := command[[]admin.Node](p, "node.list", struct{}{})
		if err != nil {
			return fmt.Errorf("node list on %s: %w", p.addr, err)
		}
		// tokens of failed joins
		list = slices.DeleteFunc(list, func(n admin.Node) bool { return n.Addr == "" })
		if len(list) != len(nodes) || slices.ContainsFunc(list, func(n admin.Node) bool { return n.State != admin.NodeOK }) {
			return fmt.Errorf("%d nodes are running, and the list is %+v", len(nodes), list)
		}
	}
	return nil
}

// intact returns an error unless fsck finds all shards, consistent metadata and equal replicas.
func (s *simulation) intact() error { return s.intactOn(s.nodes()[0].proc.Load()) }

func (s *simulation) intactOn(p *process) error {
	c := admin.Dial(admin.Socket(p.dir))
	defer c.Close()
	var r admin.CheckReport
	if err := admin.Lines(p.ctx, c, "fsck", admin.CheckRequest{}, func(line []byte) error {
		return json.Unmarshal(line, &r)
	}); err != nil {
		return err
	}
	if r.Metadata.Damaged() || r.Dangling > 0 {
		s.fatalf("fsck reports %+v", r)
	}
	if !r.Done || r.Missing+r.Corrupt+r.Lost > 0 || len(r.Metadata.Unchecked) > 0 {
		return fmt.Errorf("fsck reports %+v", r)
	}
	return nil
}

// checkFunctions verifies that each file was handled exactly once, and that the schedule runs.
func (s *simulation) checkFunctions() {
	p, ticks := s.nodes()[0].proc.Load(), s.ticks.Load()
	if s.explains(s.begun, fs.KindNoSpace) { // calls may have used up their attempts
		ask[any](operator{s, s.rng}, "trigger.requeue", admin.RequeueRequest{Trigger: "count"})
	}
	for _, name := range s.files {
		// if its writer was killed before the release, only after the session expires
		s.until("the function has seen "+name, func() error {
			_, err := readFile(p.ctx, p.files, "/seen/"+name)
			return err
		})
	}
	s.until("the functions are idle", func() error {
		list, err := command[[]admin.Function](p, "trigger.list", struct{}{})
		if err == nil && list[0].Backlog+list[0].Dead > 0 {
			err = fmt.Errorf("%+v", list[0])
		}
		return err
	})
	dir, err := p.files.Resolve(p.ctx, "/seen", true)
	s.must("looking up /seen", err)
	list, err := p.node.session.ReadDir(p.ctx, dir.Ino, "", 1<<20)
	s.must("listing /seen", err)
	for _, d := range list {
		if b, err := readFile(p.ctx, p.files, "/seen/"+d.Name); err != nil || string(b) != "once\n" {
			s.fatalf("the function saw %s %q, %v", d.Name, b, err)
		}
	}
	s.until("the schedule runs", func() error {
		if s.ticks.Load() == ticks {
			return errors.New("no call")
		}
		return nil
	})
}

// watchStatus asks random nodes for their status, which must neither hide an unreachable node nor
// report a loss.
func (s *simulation) watchStatus(seed uint64) func(done <-chan struct{}) {
	const noticed = 20 * time.Second
	rng := rand.New(rand.NewPCG(seed, 0))
	return func(done <-chan struct{}) {
		for {
			select {
			case <-done:
				return
			case <-time.After(upTo(rng, 20*time.Second)):
			}
			p, asked := s.anyNode(rng), time.Now()
			if p == nil {
				continue
			}
			st, err := s.judgedStatus(p)
			if err != nil {
				continue // an error claims nothing
			}
			for _, n := range st.Nodes {
				if st.Healthy && len(st.Nodes) > 1 && s.hadFault(time.Now(), func(r *faultRecord) bool {
					return r.addr == n.Addr && r.kind == unreachable && asked.Sub(r.from) > noticed
				}) {
					s.fatalf("%s reports a healthy cluster, but %s has been unreachable for %v", p.addr, n.Addr, noticed)
				}
			}
			// an unreadable shard counts as gone, even if its disk recovers later
			if st.Lost > 0 && !s.hadFault(s.begun, func(r *faultRecord) bool { return r.kind == diskError }) {
				s.fatalf("%s reports %d lost stripes", p.addr, st.Lost)
			}
		}
	}
}

// compare reads and verifies all files on one node.
func (s *simulation) compare(l *process) {
	defer s.expect("all files are read on " + l.addr)()
	ctx := l.ctx
	for _, name := range s.files {
		if b, err := readFile(ctx, l.files, "/in/"+name); err != nil || !bytes.Equal(b, contentOf(name)) {
			s.fatalf("%s on %s: %d bytes of %d, %v", name, l.addr, len(b), len(contentOf(name)), err)
		}
	}
	times := make(map[string]int)
	for i := range logs {
		b, err := readFile(ctx, l.files, fmt.Sprint("/logs/", i))
		if err != nil {
			s.fatalf("log %d on %s: %v", i, l.addr, err)
		}
		for line := range strings.Lines(string(b)) {
			times[line]++
			if line[:1] != fmt.Sprint(i) {
				s.fatalf("log %d on %s has %q", i, l.addr, line)
			}
		}
	}
	for line, n := range times {
		if _, known := s.lines[line]; !known || n > 1 {
			s.fatalf("line %q is there %d times on %s", line, n, l.addr)
		}
	}
	for line, done := range s.lines {
		if done && times[line] == 0 {
			s.fatalf("line %q is lost on %s", line, l.addr)
		}
	}
	for name, may := range s.names {
		b, err := readFile(ctx, l.files, name)
		if fs.KindOf(err) == fs.KindNotFound {
			err = nil
		}
		if err != nil || !slices.Contains(may, string(b)) && !(slices.Contains(may, "part") && len(b) == 0) {
			s.fatalf("%s on %s has %q, %v, and not one of %q", name, l.addr, b, err, may)
		}
	}
}
