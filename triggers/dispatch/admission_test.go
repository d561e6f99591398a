package dispatch

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
	"github.com/wakefs/wakefs/triggers/worker"
)

// each returns a function that takes a second, and then handles each of its events.
func each(handle func(c *wake.Context, e wake.Event) error) func(*scene) worker.Outcome {
	return func(s *scene) worker.Outcome {
		s.take(time.Second)
		s.hostMu.Lock()
		defer s.hostMu.Unlock()

		c := wake.NewContext(s.host, wake.Invocation{Budget: waketest.Budget})
		for _, e := range s.events {
			if err := handle(c, e); err != nil {
				return worker.Outcome{Result: worker.Failed, Reason: err.Error()}
			}
		}
		return succeeded
	}
}

// listsEachCall lets a folder with a late file get a further word in /all.
const listsEachCall = "//wake:overwrite /all\n"

// collect adds the contents of some files to /all, as one word.
func collect(c *wake.Context, names ...string) error {
	all, _ := c.ReadFile("/all")
	for _, name := range names {
		content, err := c.ReadFile(name)
		if err != nil {
			return err
		}
		all = append(all, content...)
	}
	return c.WriteFile("/all", append(all, ' '))
}

var (
	copies   = each(func(c *wake.Context, e wake.Event) error { return collect(c, e.Path) })
	consumes = each(func(c *wake.Context, e wake.Event) error { return errors.Join(collect(c, e.Path), c.Remove(e.Path)) })
)

// withRule runs a test with a function "f", on the leader and on another node.
func withRule(t *testing.T, rule string, play func(*scene) worker.Outcome, test func(*testing.T, *stage)) {
	hereAndElsewhere(t, play, func(t *testing.T, s *stage, _ string) {
		s.deploy("f", "//wake:on "+rule+"\n//wake:allow run tool\n"+listsEachCall+handle)
		test(t, s)
	})
}

// wantCollected lets the calls run, and checks the words in /all, in any order.
func (s *stage) wantCollected(want ...string) {
	s.T.Helper()
	time.Sleep(20 * time.Second)

	var all []byte
	s.AsRoot(func(w testcluster.World, _ *host.Host) { all, _ = w.ReadFile("/all") })
	got := strings.Fields(string(all))
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		results, last := s.results()
		s.T.Errorf("the function has collected %q, want %q; the log: %s: %s", got, want, results, last.Error)
	}
}

// wantReasons checks why the events wait.
func (s *stage) wantReasons(want ...string) {
	s.T.Helper()
	var got []string
	for _, inv := range s.waiting() {
		got = append(got, s.d.WaitsOf(&inv)[0].Text())
	}
	if !slices.Equal(got, want) {
		s.T.Errorf("the events wait because %q, want %q", got, want)
	}
}

// paused runs do while the function "f" is disabled.
func (s *stage) paused(do func()) {
	s.Do(&fs.SetTrigger{Name: "f", Disabled: true})
	must(s.T, s.d.Refresh(s.T.Context()))
	do()
	time.Sleep(time.Second)
	s.Do(&fs.SetTrigger{Name: "f"})
	must(s.T, s.d.Refresh(s.T.Context()))
}

func (s *stage) move(from, to string) {
	s.AsRoot(func(w testcluster.World, _ *host.Host) {
		must(s.T, errors.Join(w.MkdirAll(path.Dir(to)), w.Rename(from, to)))
	})
}

// However often a file has arrived, it runs once after its writer, and holds up no other.
func TestArrivalsWaitForWriters(t *testing.T) {
	for _, rule := range []string{
		"arrive /in/*", "ready /in/*", "arrive /in/*\n//wake:batch 10 3s", "ready /in/*\n//wake:order trigger",
	} {
		t.Run(strings.ReplaceAll(rule, "/", ""), func(t *testing.T) {
			withRule(t, rule, consumes, func(t *testing.T, s *stage) {
				var w *testcluster.Writer
				s.paused(func() {
					s.Open("/in/a").Add("1").Close()
					s.Write("/in/b", "b")
					s.Open("/in/a").Add("2").Close()
					w = s.Open("/in/a").Add("3")
				})
				s.wantCollected("b")
				s.wantReasons(`it waits until "/in/a" is closed`)

				w.Add("4").Close()
				s.wantCollected("b", "1234")
				s.wantStats("f", 2, 0, 0, 0)
			})
		})
	}
}

// The close of a file that was open for longer than its quiet time begins that time anew.
func TestCloseRestartsSettling(t *testing.T) {
	withRule(t, "arrive /in/*\n//wake:settle 30s", copies, func(t *testing.T, s *stage) {
		s.Write("/in/a", "1")
		w := s.Open("/in/a")
		time.Sleep(time.Minute)

		w.Add("2").Close()
		s.wantCollected()
		s.wantReasons("it waits until the file has settled")
		s.wantCollected("12")
	})
}

func TestWriterComesAfterTheGate(t *testing.T) {
	moves := each(func(c *wake.Context, e wake.Event) error {
		return errors.Join(c.Rename(e.Path, "/moved"), collect(c, "/moved"))
	})
	for name, play := range map[string]func(*scene) worker.Outcome{"removes": consumes, "moves": moves} {
		for _, event := range []string{"arrive", "ready"} {
			t.Run(event+" "+name, func(t *testing.T) {
				withRule(t, event+" /in/*", play, func(t *testing.T, s *stage) {
					s.Write("/in/a", "1")
					time.Sleep(time.Second / 2)
					w := s.Open("/in/a").Add("2")
					s.wantCollected()

					w.Add("3").Close()
					s.wantCollected("123")
					s.wantStats("f", 1, 0, 0, 0)
				})
			})
		}
	}
}

func TestReadySparesGuards(t *testing.T) {
	testkit.Slow(t)
	for name, tt := range map[string]struct {
		change func(s *stage)
		want   []string
	}{
		"removed":      {func(s *stage) { s.remove("/in/d/a") }, nil},
		"moved":        {func(s *stage) { s.move("/in/d/a", "/in/d/b") }, []string{"1"}},
		"folder moved": {func(s *stage) { s.move("/in/d", "/elsewhere") }, nil},
		"written":      {func(s *stage) { s.Open("/in/d/a").Add("2").Close() }, []string{"12"}},
		"replaced":     {func(s *stage) { s.Write("/new", "2"); s.move("/new", "/in/d/a") }, []string{"2"}},
		"chmod":        {func(s *stage) { s.chmod("/in/d/a", 0o600) }, []string{"1"}},
	} {
		for _, running := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", running: ", running), func(t *testing.T) {
				withRule(t, "ready /in/**\n//wake:attempts 1", copies, func(t *testing.T, s *stage) {
					s.paused(func() {
						s.Write("/in/d/a", "1")
						if !running {
							tt.change(s)
						}
					})
					if running {
						time.Sleep(time.Second / 2)
						tt.change(s)
					}
					s.wantCollected(tt.want...)

					lost := uint64(0)
					if name == "replaced" { // the function appends, and has missed the first version
						lost = 1
					}
					s.wantStats("f", uint64(len(tt.want)), 0, lost, 0)
				})
			})
		}
	}
}

// Without an order, a later arrival runs before a retry of its path is due.
func TestOvertakenRetryIsDropped(t *testing.T) {
	play := func(s *scene) worker.Outcome {
		if s.events[0].Size == 1 {
			return worker.Outcome{Result: worker.Failed, Reason: "later", RetryAfter: 10 * time.Second}
		}
		return copies(s)
	}
	withRule(t, "ready /in/*\n//wake:order none", play, func(t *testing.T, s *stage) {
		s.Write("/in/a", "1")
		time.Sleep(time.Second)
		s.Open("/in/a").Add("2").Close()
		s.wantCollected("12")
		s.wantStats("f", 1, 0, 0, 0)
	})
}

func TestWithheldEventsUseNoRateLimit(t *testing.T) {
	withRule(t, "ready /in/*\n//wake:limit calls=1/1h", copies, func(t *testing.T, s *stage) {
		s.paused(func() {
			for _, name := range []string{"gone", "open", "first", "second"} {
				s.Write("/in/"+name, name)
			}
			s.remove("/in/gone")
			s.Open("/in/open")
		})
		s.wantCollected("first")
		s.wantReasons(`it waits until "/in/open" is closed`, "it waits for a rate limit")
	})
}

func (s *stage) letters() []fs.Invocation {
	list, err := s.Meta.DeadLetters(s.T.Context(), "", 0, 100)
	must(s.T, err)
	return list
}

func TestUnfinishedFileIsHeld(t *testing.T) {
	retry := func(s *stage) { s.Do(&fs.Requeue{IDs: []fs.InvocationID{s.letters()[0].ID}}) }
	unmark := func(s *stage) {
		s.Do(&fs.SetXattr{Ino: s.letters()[0].Event.Ino, Name: fs.UnfinishedXattr, Flags: fs.XattrRemove})
	}
	for name, tt := range map[string]struct {
		then func(s *stage)
		want []string
		held int
	}{
		"left alone":   {func(*stage) {}, nil, 1},
		"moved":        {func(s *stage) { s.move("/in/a", "/in/d/a") }, nil, 1},
		"killed again": {func(s *stage) { s.Open("/in/a").Add("2").Kill() }, nil, 1},
		"deleted":      {func(s *stage) { s.remove("/in/a") }, nil, 0},
		"resumed":      {func(s *stage) { s.Open("/in/a").Add("2").Close() }, []string{"12"}, 0},
		"retried":      {retry, []string{"1"}, 0},
		"unmarked":     {unmark, []string{"1"}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			withRule(t, "ready /in/**\n//wake:batch 10 1s", copies, func(t *testing.T, s *stage) {
				s.Open("/in/a").Add("1").Kill()
				s.Write("/in/b", "b")
				s.wantCollected("b")
				if list := s.letters(); len(list) != 1 || !strings.HasPrefix(list[0].Error, "unfinished: cp was killed; ") {
					t.Fatalf("the dead letters are %+v", list)
				}

				tt.then(s)
				s.wantCollected(append(tt.want, "b")...)
				if list := s.letters(); len(list) != tt.held || len(s.waiting()) > 0 {
					t.Errorf("the dead letters are %+v, and %+v wait", list, s.waiting())
				}
			})
		})
	}
}

func TestArriveLogsUnfinishedFile(t *testing.T) {
	withRule(t, "arrive /in/*", copies, func(t *testing.T, s *stage) {
		s.Open("/in/a").Add("1").Kill()
		s.wantCollected("1")
		if _, e := s.results(); e.Output != "wakefs: \"/in/a\" is unfinished: cp was killed\n" {
			t.Errorf("the log has %q", e.Output)
		}
	})
}
