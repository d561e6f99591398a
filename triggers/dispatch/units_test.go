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
	"github.com/wakefs/wakefs/triggers/wake"
)

const pairRule = "ready /in/*.a\n//wake:needs {stem}.b"

func TestPairIsSentAgain(t *testing.T) {
	withRule(t, pairRule+" config", joins, func(t *testing.T, s *stage) {
		s.Write("/in/config", "1")
		s.paused(func() {
			s.Write("/in/x.a", "a")
			s.Write("/in/x.b", "b")
		})
		s.wantCollected("ab")

		s.Write("/in/x.a", "A")
		s.wantCollected("ab") // the function appends, so the event waits for the other part
		s.Write("/in/x.b", "B")
		s.Write("/in/config", "2")
		s.wantCollected("ab", "AB")

		s.Write("/in/config", "3")
		s.wantCollected("ab", "AB")
		if results, _ := s.results(); results != "done done" {
			t.Errorf("the log has: %s", results)
		}
	})
}

func TestOwnChangeOfMateRerunsNothing(t *testing.T) {
	play := each(func(c *wake.Context, e wake.Event) error {
		return errors.Join(collect(c, e.Path), c.WriteFile("/in/x.b", []byte("checked")))
	})
	withRule(t, pairRule, play, func(t *testing.T, s *stage) {
		s.Write("/in/x.b", "b")
		s.Write("/in/x.a", "a")
		s.wantCollected("a")
	})
}

func TestMateRevivesDeadLetter(t *testing.T) {
	play := each(func(c *wake.Context, e wake.Event) error {
		if mate, _ := c.ReadText("/in/x.b"); mate == "bad" {
			return errors.New("the checksum is wrong")
		}
		return collect(c, e.Path, "/in/x.b")
	})
	withRule(t, pairRule+"\n//wake:attempts 1", play, func(t *testing.T, s *stage) {
		s.Write("/in/x.b", "bad")
		s.Write("/in/x.a", "a")
		s.wantCollected()
		s.wantStats("f", 0, 1, 1, 0)

		s.Write("/in/x.b", "b")
		s.wantCollected("ab")
		s.wantStats("f", 1, 1, 0, 0)
	})
}

func TestSettleCoversTheUnit(t *testing.T) {
	for name, tt := range map[string]struct{ rule, head, part string }{
		"a pair":   {pairRule, "/in/x.a", "/in/x.b"},
		"a marker": {"ready /in/*.a\n//wake:needs .", "/in/x.a", "/in/below/data"},
	} {
		t.Run(name, func(t *testing.T) {
			withRule(t, tt.rule+"\n//wake:settle 30s", gathers, func(t *testing.T, s *stage) {
				s.Write(tt.part, "o")
				s.Write(tt.head, "o")
				time.Sleep(20 * time.Second)
				s.wantCollected("oo")

				s.Write(tt.head, "n")
				s.wantCollected("oo")
				s.Write(tt.part, "n")
				s.wantCollected("oo")
				s.wantCollected("oo", "nn")
			})
		})
	}
}

func TestOwnChangeReplacesNoSettlingEvent(t *testing.T) {
	play := each(func(c *wake.Context, e wake.Event) error {
		return errors.Join(collect(c, e.Path), c.WriteFile("/in/b", []byte("own")))
	})
	withRule(t, "ready /in/*\n//wake:settle 30s\n//wake:ignore own", play, func(t *testing.T, s *stage) {
		s.Write("/in/a", "a")
		s.wantCollected()
		s.Write("/in/b", "b")
		time.Sleep(2 * time.Minute)
		s.wantCollected("a", "own")
	})
}

// The gate waits for no file that the call would accept.
func TestMarkerToleratesLogsAndLeftovers(t *testing.T) {
	withRule(t, "ready /runs/*/done\n//wake:needs .", gathers, func(t *testing.T, s *stage) {
		s.Open("/runs/1/.data.xKTx2z").Add("1").Kill()
		s.Open("/runs/1/instrument").Append("2")
		s.Open("/runs/1/monitor.log").Add("3").Kill()
		s.Write("/runs/1/done", "")
		s.wantCollected("123")

		if _, e := s.results(); !strings.Contains(e.Output, `wakefs: "/runs/1/monitor.log" is unfinished`) {
			t.Errorf("the log has %q", e.Output)
		}
	})
}

func TestDoubtfulNameArrivesIfItStays(t *testing.T) {
	for _, rule := range []string{"ready,remove /in/*", "arrive /in/* !temporary"} {
		t.Run(rule[:5], func(t *testing.T) {
			withRule(t, rule, copies, func(t *testing.T, s *stage) {
				s.Write("/in/20270100", "numbered")
				s.Write("/in/4CCA4100", "saved")
				s.Write("/in/a.txt.0000000005", "abandoned")
				time.Sleep(5 * time.Second)

				s.move("/in/4CCA4100", "/in/book.xls")
				s.remove("/in/a.txt.0000000005")
				s.wantCollected("numbered", "saved")
				if results, _ := s.results(); results != "done done" {
					t.Errorf("the log has: %s", results)
				}
			})
		})
	}
}

const quietRule = "ready /runs/*/ !/**/*.pid\n//wake:settle 30s"

// collectFolder collects the files below a folder, other than hidden and excluded ones.
func collectFolder(c *wake.Context, folder string) error {
	var names []string
	err := c.Walk(folder, func(name string, info wake.FileInfo) error {
		if !info.IsDir() && path.Base(name)[0] != '.' && path.Ext(name) != ".pid" {
			names = append(names, name)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return collect(c, names...)
}

var packs = each(func(c *wake.Context, e wake.Event) error {
	return errors.Join(collectFolder(c, e.Path), c.WriteFile(e.Path+"/.packed", nil), c.WriteFile(e.Path+"/report", nil))
})

func TestQuietFolder(t *testing.T) {
	withRule(t, quietRule, packs, func(t *testing.T, s *stage) {
		s.Write("/runs/loose", "x")
		for _, name := range []string{"1", "2", "below/3"} {
			s.Write("/runs/a/"+name, path.Base(name))
			s.wantCollected()
			s.wantReasons("it waits until the file has settled")
		}
		s.wantCollected("123")

		s.Write("/runs/a/.DS_Store", "x")
		s.Write("/runs/a/server.pid", "x")
		s.wantReasons()

		s.Write("/runs/a/late", "4")
		time.Sleep(20 * time.Second)
		s.wantCollected("123", "1234")
		const note = `wakefs: "/runs/a" was handled before, and runs again; its newest file is "/runs/a/late"`
		if results, e := s.results(); results != "done done" || !strings.Contains(e.Output, note) {
			t.Errorf("the log has %s, and last %q", results, e.Output)
		}
	})
}

// Each of these happens 20 seconds into the wait, and must put off the call.
func TestQuietFolderWaits(t *testing.T) {
	testkit.Slow(t)
	for name, tt := range map[string]struct {
		change func(s *stage)
		want   string
	}{
		"a removal":        {func(s *stage) { s.remove("/runs/a/2") }, "1"},
		"a move out of it": {func(s *stage) { s.move("/runs/a/2", "/elsewhere/2") }, "1"},
		"a temporary file": {func(s *stage) { s.Write("/runs/a/.3.xKTx2z", "3") }, "12"},
		"a log that grows": {func(s *stage) { s.Open("/runs/a/3").Append("3") }, "123"},
		"a new name":       {func(s *stage) { s.move("/runs/a", "/runs/b") }, "12"},
		"a folder moved in": {func(s *stage) {
			s.Write("/elsewhere/d/3", "3")
			s.move("/elsewhere/d", "/runs/a/d")
		}, "123"},
	} {
		t.Run(name, func(t *testing.T) {
			withRule(t, quietRule, packs, func(t *testing.T, s *stage) {
				s.Write("/runs/a/1", "1")
				s.Write("/runs/a/2", "2")
				s.wantCollected()

				tt.change(s)
				s.wantCollected()
				s.wantCollected(tt.want)
			})
		})
	}
}

func TestQuietFolderMustBeWhole(t *testing.T) {
	withRule(t, quietRule, packs, func(t *testing.T, s *stage) {
		s.Open("/runs/a/server.pid").Add("x")
		s.Write("/runs/a/1", "1")
		w := s.Open("/runs/a/2").Add("2")
		time.Sleep(time.Minute)
		s.wantReasons(`it waits until "/runs/a/2" is closed`)

		w.Kill()
		time.Sleep(time.Minute)
		s.wantReasons(`it waits until "/runs/a/2" is written again, which is unfinished: cp was killed`)

		s.Open("/runs/a/2").Add("3").Close()
		s.wantCollected()
		s.wantCollected("123")
	})
}

func TestLatePartOfTakenFolderIsHeld(t *testing.T) {
	play := each(func(c *wake.Context, e wake.Event) error {
		return errors.Join(collectFolder(c, e.Path), c.RemoveAll(e.Path))
	})
	withRule(t, quietRule, play, func(t *testing.T, s *stage) {
		s.Write("/runs/a/1", "1")
		time.Sleep(time.Minute)
		s.Files.Changed(fs.Change{})
		for _, name := range []string{"2", "3"} {
			s.Write("/runs/a/"+name, name)
			time.Sleep(time.Minute)
		}
		s.wantCollected("1")

		letters := s.letters()
		if len(letters) != 1 || !strings.Contains(letters[0].Error, "may be only a late part") {
			t.Fatalf("the dead letters are %+v", letters)
		}
		s.Do(&fs.Requeue{IDs: []fs.InvocationID{letters[0].ID}})
		s.wantCollected("1", "23")
	})
}

func TestEmptiedFolderGetsNoCall(t *testing.T) {
	withRule(t, quietRule, packs, func(t *testing.T, s *stage) {
		s.Write("/runs/a/1", "1")
		s.remove("/runs/a/1")
		time.Sleep(time.Minute)
		if results, e := s.results(); results != "dropped" || e.Error != "the folder has no file" {
			t.Errorf("the log has %s: %s", results, e.Error)
		}
	})
}

// Nothing looks at a folder while it settles.
func TestQuietFoldersCostNothing(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		const folders = 40
		var views atomic.Int64
		c := newClusterWith(t, new(recordingPool))
		o := c.d.o
		o.Meta = viewCounter{o.Meta, &views}
		o.Window = 4
		c.d = NewDispatcher(o)
		c.KeepAlive()
		c.deploy("f", "//wake:on ready /runs/*/\n//wake:settle 2m\n"+handle)
		c.run()

		for i := range 2 * folders {
			c.Write(fmt.Sprintf("/runs/%d/%d", i%folders, i), "x")
		}
		time.Sleep(119 * time.Second)
		if s := c.Stats("f"); views.Load() != 0 || s.Backlog != folders {
			t.Errorf("%d views were opened for %d events", views.Load(), s.Backlog)
		}

		time.Sleep(10 * time.Second)
		if s := c.Stats("f"); s.Done != folders || s.Backlog != 0 {
			t.Errorf("after the settle time: %+v", s)
		}
	})
}
