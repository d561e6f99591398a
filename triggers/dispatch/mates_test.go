package dispatch

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/wake"
)

// joins collects a file X.a with its mate X.b.
var joins = each(func(c *wake.Context, e wake.Event) error {
	return collect(c, e.Path, strings.TrimSuffix(e.Path, ".a")+".b")
})

// gathers collects all files in the folder of its event.
var gathers = each(func(c *wake.Context, e wake.Event) error {
	var names []string
	err := c.Walk(path.Dir(e.Path), func(name string, info wake.FileInfo) error {
		if !info.IsDir() {
			names = append(names, name)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return collect(c, names...)
})

func TestMateComesLate(t *testing.T) {
	withRule(t, "ready /in/*.a\n//wake:needs {stem}.b", joins, func(t *testing.T, s *stage) {
		s.Write("/in/x.a", "a")
		s.wantCollected()
		s.wantReasons(`it waits for "/in/x.b" to arrive`)

		w := s.Open("/in/x.b").Add("1")
		s.wantCollected()
		s.wantReasons(`it waits until "/in/x.b" is closed`)

		w.Kill()
		s.wantCollected()

		// The mate has arrived, so this is a new event.
		const unfinished = `it waits until "/in/x.b" is written again, which is unfinished: cp was killed`
		if reason, waited := s.longestWait("f"); reason != unfinished || waited.Round(time.Second) != 20*time.Second {
			t.Errorf("it has waited for %v: %s", waited, reason)
		}

		s.Open("/in/x.b").Add("2").Close()
		s.wantCollected("a12")
		if reason, _ := s.longestWait("f"); len(s.runs("f")) != 1 || reason != "" {
			t.Errorf("after %d runs: %q", len(s.runs("f")), reason)
		}
	})
}

func TestWaitForMateEndsWithItsReason(t *testing.T) {
	for name, end := range map[string]func(s *stage){
		"the file is removed":      func(s *stage) { s.remove("/in/d/x.a") },
		"its folder is moved":      func(s *stage) { s.move("/in/d", "/elsewhere") },
		"a new version needs less": func(s *stage) { s.deploy("f", "//wake:on ready /in/**/*.a\n"+handle) },
		"a function makes the mate": func(s *stage) {
			s.function("maker")
			s.arrive("maker", 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			play := each(func(c *wake.Context, _ wake.Event) error { return c.WriteFile("/in/d/x.b", nil) })
			withRule(t, "ready /in/**/*.a\n//wake:needs {stem}.b", play, func(t *testing.T, s *stage) {
				s.Write("/in/d/x.a", "a")
				time.Sleep(10 * time.Second)
				s.wantReasons(`it waits for "/in/d/x.b" to arrive`)

				end(s)
				time.Sleep(10 * time.Second)
				s.wantReasons()
			})
		})
	}
}

func TestMarkerWaitsForItsFolder(t *testing.T) {
	withRule(t, "ready /runs/*/done\n//wake:needs .", gathers, func(t *testing.T, s *stage) {
		w := s.Open("/runs/1/lane/data").Add("1")
		s.Write("/runs/1/done", "")
		s.wantCollected()
		s.wantReasons(`it waits until "/runs/1/lane/data" is closed`)

		w.Add("2").Close()
		s.wantCollected("12")
	})
}

func TestMateOutsideConfinement(t *testing.T) {
	withRule(t, "ready /in/*.a\n//wake:needs {stem}.b\n//wake:allow write /in", joins, func(t *testing.T, s *stage) {
		s.AsRoot(func(w testcluster.World, _ *host.Host) {
			must(t, errors.Join(w.MkdirAll("/in"), w.Symlink("/secret", "/in/x.b")))
		})
		s.Write("/in/x.a", "a")
		time.Sleep(time.Minute)
		if list := s.letters(); len(list) != 1 || !strings.Contains(list[0].Error, "//wake:allow read") {
			t.Errorf("the dead letters are %+v", list)
		}
	})
}

func TestMissedMateIsNamed(t *testing.T) {
	withRule(t, "ready /in/*.a", joins, func(t *testing.T, s *stage) {
		s.Write("/in/x.a", "a")
		time.Sleep(time.Minute)
		if _, e := s.results(); !strings.HasSuffix(e.Error, `add //wake:needs "{stem}.b"`) {
			t.Errorf("the error is %q", e.Error)
		}
	})
}

func TestCallWaitsForWhatItReads(t *testing.T) {
	withRule(t, "ready /in/*.a", joins, func(t *testing.T, s *stage) {
		w := s.Open("/in/x.b")
		s.Write("/in/x.a", "a")
		for _, part := range []string{"1", "2"} {
			w.Add(part)
			s.wantCollected()
			s.wantReasons(`it waits until "/in/x.b" is closed`)
		}

		w.Close()
		s.wantCollected("a12")
		s.wantStats("f", 1, 0, 0, 0)
		if results, _ := s.results(); results != "postponed done" {
			t.Errorf("the log has: %s", results)
		}
	})
}

func TestUnfinishedFileHoldsUpNoBatch(t *testing.T) {
	withRule(t, "ready,rename /in/*\n//wake:batch 10 1s", copies, func(t *testing.T, s *stage) {
		s.Open("/a").Add("half").Kill()
		s.move("/a", "/in/a")
		s.Write("/in/b", "b")
		s.wantCollected("b")
	})
}

func TestOpenFilesThatAreRead(t *testing.T) {
	for name, tt := range map[string]struct {
		event string
		begin func(w *testcluster.Writer)
	}{
		"any, under arrive": {"arrive", func(w *testcluster.Writer) { w.Add("half") }},
		"a database":        {"ready", func(w *testcluster.Writer) { w.Add(sqliteMagic) }},
		"a log": {"ready", func(w *testcluster.Writer) {
			w.Cluster.Do(&fs.Commit{Ino: w.Ino, Append: true, Extents: []fs.Extent{{Len: 1, Inline: []byte("x")}}})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withRule(t, tt.event+" /in/*.a", joins, func(t *testing.T, s *stage) {
				tt.begin(s.Open("/in/x.b"))
				s.Write("/in/x.a", "a")
				time.Sleep(10 * time.Second)
				s.wantStats("f", 1, 0, 0, 0)
			})
		})
	}
}

func TestListingOmitsLaterUploads(t *testing.T) {
	withRule(t, "ready /in/*.a", gathers, func(t *testing.T, s *stage) {
		earlier := s.Open("/in/earlier").Add("1")
		s.Write("/in/x.a", "a")
		s.wantCollected()

		s.Open("/in/later").Add("half")
		earlier.Add("2").Close()
		s.wantCollected("12a")
	})
}

// viewCounter counts the views that are opened, of which each look at a file takes one.
type viewCounter struct {
	fs.Meta
	views *atomic.Int64
}

func (m viewCounter) Speculate(o fs.SpeculateOptions) fs.Speculation {
	m.views.Add(1)
	return m.Meta.Speculate(o)
}

// Events that wait for mates take no room in the window, and are not looked at again until their
// own files change.
func TestWaitsForMatesCostNothing(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		const events = 100
		var views atomic.Int64
		pool := new(recordingPool)
		c := newClusterWith(t, pool)
		o := c.d.o
		o.Meta = viewCounter{o.Meta, &views}
		o.Window = 4
		c.d = NewDispatcher(o)
		c.KeepAlive()
		c.deploy("f", "//wake:on ready /in/*.a\n//wake:needs {stem}.b\n"+handle)
		c.run()

		for i := range events {
			c.Write(fmt.Sprintf("/in/%d.a", i), "a")
		}
		time.Sleep(time.Second)
		views.Store(0)
		c.Write("/in/unrelated", "x")
		time.Sleep(time.Minute)
		if views.Load() != 0 {
			t.Errorf("%d views were opened for events that wait", views.Load())
		}

		for i := events - 1; i >= 0; i-- {
			c.Write(fmt.Sprintf("/in/%d.b", i), "b")
		}
		c.Until("all have run", c.Ended("f", events))
		c.Stop()
		if len(pool.calls) != events {
			t.Errorf("%d calls for %d pairs", len(pool.calls), events)
		}
	})
}
