//go:build sim

package node

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/triggers/wake"
)

// largeTxMemory is what the smallest node has for transactions: enough for 4,000 new files with
// long names.
const largeTxMemory = 24 << 20

// TestLargeCalls runs calls that are large in each way, on both sides of what the smallest node can
// hold. Each commits whole or becomes a dead letter at once, and no node stops.
func TestLargeCalls(t *testing.T) {
	testkit.SkipUnderRace(t)
	for _, where := range []string{"alone", "follower"} {
		t.Run(where, func(t *testing.T) {
			t.Parallel()
			simulate(t, 1, func(s *simulation) {
				w := newLargeWork(s, where == "follower")
				w.expect(true, "files-1500-a", "files-1500-b", "files-1500-c")
				w.expect(false, "files-5000-a", "careless-5000-a")
				w.expect(true, "bytes-20-a", "copies-1-a")
				w.expect(false, "copies-10-a")
				w.expect(true, "tags-50-a", "tags-50-b", "tags-50-c")
				w.expect(false, "untag-50-abc") // only what history keeps is large
				w.expect(true, "untag-50-a")
				w.finish()
			})
		})
	}
}

// TestCallThatEndsItsNode cuts the power whenever a large call is about to commit.
func TestCallThatEndsItsNode(t *testing.T) {
	t.Parallel()
	simulate(t, 1, func(s *simulation) {
		w := newLargeWork(s, false)
		x := s.nodes()[0]
		w.beforeCommit = func() {
			s.faults.Go(func() {
				x.kill(split(s.rng))
				s.background.Wait()
				x.restart()
			})
			time.Sleep(time.Second)
		}
		w.expect(false, "copies-1-a")
		if runs := w.runs.Load(); runs != 4 {
			s.fatalf("the call has run %d times, want three crashes and a refusal", runs)
		}
		w.finish()
	})
}

// largeWork is a cluster with one function. The name of a file in /jobs says what it does: the kind
// of job, its size, and a suffix.
type largeWork struct {
	*mailroom
	stopWatchdog func()
	runs         atomic.Int64
	beforeCommit func()
}

func newLargeWork(s *simulation, onFollower bool) *largeWork {
	w := &largeWork{mailroom: newMailroom(s), beforeCommit: func() {}}
	s.handler, s.window, s.keepsHistory = w.handle, 0, true
	w.stopWatchdog = s.spawn(s.watchdog)

	tune, small := s.tuneMeta, !onFollower
	s.tuneMeta = func(o *meta.Options) {
		tune(o)
		if small {
			o.TxMemory = largeTxMemory
		}
	}
	first := w.newSmallNode()
	first.alone = !onFollower
	s.must("the first node does not start", first.start("", ""))
	s.add(first)

	directives := []string{"on ready /jobs/*", "concurrency 4"}
	if onFollower {
		directives = append(directives, "allow run unzip")
		for _, programs := range [][]string{{"unzip"}, nil} {
			x := w.newSmallNode()
			x.programs, small = programs, programs == nil
			operator{s, split(s.rng)}.admit(x)
			s.add(x)
		}
		w.awaitVoters(first)
	}

	p := first.proc.Load()
	_, err := p.files.MkdirAll(p.ctx, &fs.Cred{}, "/jobs", 0o777)
	s.must("creating /jobs", err)
	s.must("saving the function", p.files.WriteFile(p.ctx, &fs.Cred{}, "/triggers/f.go", scriptWith(directives...), 0o644))
	return w
}

func (w *largeWork) handle(c *wake.Context, e wake.Event) (err error) {
	w.runs.Add(1)
	var kind, suffix string
	var size int
	if _, err := fmt.Sscan(strings.ReplaceAll(e.Name, "-", " "), &kind, &size, &suffix); err != nil {
		return err
	}

	dir, padding := "/out/"+e.Name, strings.Repeat("x", 245)
	if err := c.MkdirAll(dir); err != nil {
		return err
	}
	for i := 0; i < size && err == nil; i++ {
		name := fmt.Sprint(dir, "/", i)
		switch kind {
		case "files":
			err = c.WriteFile(name+padding, []byte("{}"))
		case "careless":
			_ = c.WriteFile(name+padding, []byte("{}"))
		case "bytes":
			err = c.WriteFile(name, make([]byte, 1<<20))
		case "copies":
			err = copyInlineTable(c, dir+"/table", name)
		case "tags":
			err = errors.Join(c.WriteFile(name, nil), c.SetXattr(name, "user.tag", make([]byte, 60000)))
		case "untag":
			for _, of := range suffix {
				err = errors.Join(err, c.SetXattr(fmt.Sprintf("/out/tags-%d-%c/%d", size, of, i), "user.tag", []byte("-")))
			}
		}
	}
	if err != nil {
		return err
	}
	w.beforeCommit()
	return nil
}

// copyInlineTable copies a table of 2.5 MB, which it first appends in pieces that stay inline.
func copyInlineTable(c *wake.Context, table, to string) error {
	for i := 0; i < 165 && strings.HasSuffix(to, "/0"); i++ {
		out, err := c.Append(table)
		if err != nil {
			return err
		}
		_, err = out.Write(make([]byte, 15000))
		if err := errors.Join(err, out.Close()); err != nil {
			return err
		}
	}
	_, err := c.Copy(table, to)
	return err
}

// expect starts jobs at once, and checks that all of them commit, or that none does.
func (w *largeWork) expect(commits bool, jobs ...string) {
	p := w.running()[0]
	for _, job := range jobs {
		w.must("starting "+job, p.files.WriteFile(p.ctx, &fs.Cred{}, "/jobs/"+job, []byte("go"), 0o644))
	}
	for _, job := range jobs {
		w.until(job+" ends", func() error { return w.judge(job, commits) })
	}
}

func (w *largeWork) judge(job string, commits bool) error {
	nodes := w.running()
	if len(nodes) == 0 {
		return errors.New("no node runs")
	}
	p := nodes[0]
	letters, err := p.node.session.DeadLetters(p.ctx, "f", 0, 100)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(letters, func(inv fs.Invocation) bool { return inv.Event.Path == "/jobs/"+job })
	_, err = p.files.Resolve(p.ctx, "/out/"+job, false)

	switch exists, dead := err == nil, i >= 0; {
	case exists && !commits:
		w.fatalf("%s has committed", job)
	case dead && (commits || letters[i].Attempt != 1 || !strings.Contains(letters[i].Error, "split the work")):
		w.fatalf("%s is a dead letter after %d attempts: %s", job, letters[i].Attempt, letters[i].Error)
	case dead:
		w.logf("%s: %s", job, letters[i].Error)
		return nil
	}
	return err
}

// finish checks that the queue is empty and every node serves, and stops them.
func (w *largeWork) finish() {
	w.faults.Wait()
	for _, p := range w.running() {
		w.must("the metadata of "+p.addr, p.node.meta.Stopped())
		left, err := p.node.session.Waiting(p.ctx, "f", 0, 1, false)
		if err != nil || len(left) > 0 {
			w.fatalf("the queue has %v: %v", left, err)
		}
	}

	for _, x := range slices.Backward(w.allMachines()) {
		x.stop()
	}
	w.background.Wait()
	w.stopWatchdog()
	w.passed = true
}
