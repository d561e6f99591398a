package dispatch

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/dispatch/passes"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

func takesASecond(s *scene) worker.Outcome { return s.take(time.Second) }

// oldFiles creates files that wake no function yet, and returns their paths in the order of a pass.
func (s *stage) oldFiles(dir string, n int) (paths []string) {
	s.AsRoot(func(w testcluster.World, _ *host.Host) {
		for i := range n {
			paths = append(paths, fmt.Sprintf("%s/%d/%04d", dir, i/100, i))
			must(s.T, w.WriteFile(paths[i], nil))
		}
	})
	return paths
}

func (s *stage) trigger(name string) *fs.Trigger {
	list, err := s.Meta.Triggers(s.T.Context())
	must(s.T, err)
	return &list[slices.IndexFunc(list, func(t fs.Trigger) bool { return t.Name == name })]
}

func (s *stage) runOver(name, glob string) {
	t, plan := s.trigger(name), passes.Plan{Selection: passes.Selection{Over: glob}}
	for e, err := range passes.Walk(s.T.Context(), s.Meta, s.Clock, t, plan.Selection) {
		must(s.T, err)
		plan.Count(&e)
	}
	must(s.T, s.d.StartPass(s.T.Context(), t, &plan))
}

func (s *stage) pathsOfRuns(name string) (paths []string) {
	for _, run := range s.runs(name) {
		for _, e := range run.events {
			paths = append(paths, e.Path)
		}
	}
	return paths
}

func (s *stage) passes(name string) []funcapi.PassProgress {
	list, err := s.d.Passes(s.T.Context(), name)
	must(s.T, err)
	return list
}

func TestPassYieldsToNewFiles(t *testing.T) {
	onStage(t, takesASecond, func(t *testing.T, s *stage) {
		old := s.oldFiles("/f", 400)
		s.deploy("f", "//wake:on ready /f/**\n//wake:concurrency 1\n"+handle)
		s.runOver("f", "/f/**")
		time.Sleep(10500 * time.Millisecond)

		if backlog := s.Stats("f").Backlog; backlog > 200 {
			t.Errorf("%d events are queued", backlog)
		}
		if p := s.passes("f"); len(p) != 1 || p[0].Done != 10 || p[0].Total != 400 || p[0].Left < 380 || p[0].Left > 420 {
			t.Errorf("the progress is %+v", p)
		}

		s.Write("/f/9/new", "x") // ahead of the pass, which must leave it out
		time.Sleep(time.Second)
		far := old[390]
		a, err := s.Files.Resolve(t.Context(), far, false)
		must(t, err)
		_, err = s.d.RunNext(t.Context(), s.trigger("f"), (&passes.Entry{Path: far, Attr: &a}).Arrival(s.Clock()))
		must(t, err)

		time.Sleep(500 * time.Second)
		want := slices.Concat(old[:11], []string{"/f/9/new", far}, old[11:390], old[391:])
		if got := s.pathsOfRuns("f"); !slices.Equal(got, want) {
			t.Errorf("%d calls, want %d; they begin with %q", len(got), len(want), got[:15])
		}
		if p := s.passes("f"); len(p) > 0 {
			t.Errorf("it has not ended: %+v", p)
		}
	})
}

func TestPassKeepsDeclaredOrder(t *testing.T) {
	onStage(t, takesASecond, func(t *testing.T, s *stage) {
		old := s.oldFiles("/f", 300)
		s.deploy("f", "//wake:on ready /f/**\n//wake:order trigger\n"+handle)
		s.runOver("f", "/f/**")
		s.Write("/f/0/new", "x")

		time.Sleep(400 * time.Second)
		if got := s.pathsOfRuns("f"); !slices.Equal(got, append(old, "/f/0/new")) {
			t.Errorf("the new file is call %d of %d", slices.Index(got, "/f/0/new"), len(got))
		}
	})
}

func TestPassIsCanceledAlone(t *testing.T) {
	onStage(t, takesASecond, func(t *testing.T, s *stage) {
		doomed, kept := s.oldFiles("/a", 300), s.oldFiles("/b", 5)
		s.function("f", "//wake:concurrency 1")
		s.runOver("f", "/a/**")
		s.runOver("f", "/b/**")
		time.Sleep(2500 * time.Millisecond)
		s.Write("/f/new", "x")

		ended, err := s.d.CancelPasses(t.Context(), "f", "/a/**")
		if err != nil || len(ended) != 1 || ended[0].Canceled != 297 {
			t.Errorf("%+v, %v", ended, err)
		}
		time.Sleep(time.Minute)
		if got, want := s.pathsOfRuns("f"), slices.Concat(doomed[:3], []string{"/f/new"}, kept); !slices.Equal(got, want) {
			t.Errorf("the calls were for %q, want %q", got, want)
		}
		if stats := s.Stats("f"); stats.Done != 9 || stats.Dead+stats.Backlog != 0 {
			t.Errorf("%+v", stats)
		}
	})
}

// Overlapping passes give a file one call, also if one of them is canceled.
func TestPassesOverlap(t *testing.T) {
	for _, cancel := range []bool{false, true} {
		onStage(t, takesASecond, func(t *testing.T, s *stage) {
			old := s.oldFiles("/old", 700)
			s.function("f")
			s.paused(func() {
				s.runOver("f", "/old/[2-6]/*")
				s.runOver("f", "/old/**")
			})
			time.Sleep(10 * time.Second)
			if cancel {
				_, err := s.d.CancelPasses(t.Context(), "f", "/old/[2-6]/*")
				must(t, err)
			}

			time.Sleep(5 * time.Minute)
			if got := slices.Sorted(slices.Values(s.pathsOfRuns("f"))); !slices.Equal(got, old) {
				t.Errorf("%d calls for %d of 700 files", len(got), len(slices.Compact(got)))
			}
		})
	}
}

// Files that wait for a mate fill several pages, and hold up neither their pass nor the next.
func TestScheduledPassGoesPastBusyFiles(t *testing.T) {
	onStage(t, takesASecond, func(t *testing.T, s *stage) {
		s.oldFiles("/f/lonely", 300)
		for _, name := range []string{"ready", "ready.mate", "half.part", "half.part.mate", "not", "not.mate"} {
			s.Write("/f/z/"+name, "x")
		}
		s.deploy("f", "//wake:every 1h /f/** !/**/*.mate !/f/z/not\n//wake:needs {name}.mate\n"+handle)

		time.Sleep(2*time.Hour + time.Minute)
		if got := s.pathsOfRuns("f"); !slices.Equal(got, []string{"/f/z/ready", "/f/z/ready"}) {
			t.Errorf("the calls were for %q", got)
		}
		if backlog := s.Stats("f").Backlog; backlog != 300 {
			t.Errorf("%d events wait for 300 files", backlog)
		}
	})
}

func TestScheduledPassEndsWithItsGlob(t *testing.T) {
	onStage(t, takesASecond, func(t *testing.T, s *stage) {
		s.oldFiles("/wrong", 300)
		s.deploy("f", "//wake:every 1h /wrong/**\n//wake:concurrency 1\n"+handle)
		time.Sleep(time.Hour + 5500*time.Millisecond)

		s.deploy("f", "//wake:every 1h /right/**\n"+handle)
		time.Sleep(time.Minute)
		if n := len(s.runs("f")); n < 5 || n > 10 || s.Stats("f").Backlog != 0 {
			t.Errorf("%d calls: %+v", n, s.Stats("f"))
		}
	})
}

// A version gets no file that only an earlier one has selected, unless a person has named it.
func TestBacklogMeetsNarrowerRules(t *testing.T) {
	onStage(t, takesASecond, func(t *testing.T, s *stage) {
		named := s.oldFiles("/named", 1)
		s.deploy("f", "//wake:on arrive /in/*\n//wake:settle 1h\n"+handle)
		s.Write("/in/a.old", "x")
		s.Write("/in/b.txt", "x")
		scheduled := fs.Event{Type: fs.EventArrive, Path: named[0], Pass: 2, Selector: fs.ByRule}

		s.deploy("f", "//wake:on arrive /in/*.old\n"+handle)
		_, err := s.Meta.Propose(t.Context(), &fs.Tx{Ops: []fs.Op{&fs.Enqueue{Trigger: "f", Event: scheduled}}}, fs.Committed)
		must(t, err)
		time.Sleep(2 * time.Hour)
		s.runOver("f", "/named/**")
		time.Sleep(time.Minute)

		if n := s.d.Unselected(s.trigger("f")); n != 2 {
			t.Errorf("%d events count as dropped", n)
		}
		if got, want := s.pathsOfRuns("f"), []string{"/in/a.old", named[0]}; !slices.Equal(got, want) || s.Stats("f").Backlog != 0 {
			t.Errorf("the calls were for %q, want %q; %+v", got, want, s.Stats("f"))
		}
	})
}

func TestPostponedFilesDelayOnlyThemselves(t *testing.T) {
	play := func(s *scene) worker.Outcome {
		if strings.HasPrefix(s.events[0].Path, "/f/a/") {
			return worker.Outcome{Result: worker.Failed, Reason: "not yet", RetryAfter: time.Hour}
		}
		return succeeded
	}
	withRule(t, "ready /new/*\n//wake:every 10m /f/**\n//wake:concurrency 4", play, func(t *testing.T, s *stage) {
		s.oldFiles("/f/a", 200)
		s.oldFiles("/f/b", 3)
		time.Sleep(15 * time.Minute)
		if stats := s.Stats("f"); stats.Done != 3 || stats.Backlog != 200 {
			t.Errorf("%+v", stats)
		}
	})
}

func TestIdlePassWaitsOnce(t *testing.T) {
	onStage(t, takesASecond, func(t *testing.T, s *stage) {
		s.oldFiles("/f", 200)
		s.usersActive.Store(true)
		s.deploy("f", "//wake:every 1h /f/**\n//wake:idle\n"+handle)

		time.Sleep(69 * time.Minute)
		s.wantStats("f", 0, 0, 0, 1)
		time.Sleep(5 * time.Minute)
		s.wantStats("f", 200, 0, 0, 0)
	})
}

func TestFileHasOneLetterForAllPasses(t *testing.T) {
	play := func(*scene) worker.Outcome {
		return worker.Outcome{Result: worker.Failed, Reason: "bad", Permanent: true}
	}
	withRule(t, "ready /f/*\n//wake:every 1m /f/*", play, func(t *testing.T, s *stage) {
		s.Write("/f/a", "x")
		time.Sleep(150 * time.Second)
		s.newLeader()
		time.Sleep(time.Minute)
		s.wantStats("f", 0, 4, 1, 0)
	})
}

// The pass has several pages, and so has one of its folders.
func TestPassOverFolders(t *testing.T) {
	onStage(t, takesASecond, func(t *testing.T, s *stage) {
		s.oldFiles("/runs/a", 300)
		want := []string{"/runs/a"}
		for i := range 200 {
			want = append(want, fmt.Sprintf("/runs/b%03d", i))
			s.oldFiles(want[i+1], 2)
		}
		s.deploy("f", "//wake:on ready /runs/*/\n//wake:settle 5s\n//wake:concurrency 1\n"+handle)
		s.runOver("f", "/runs/*/**/*")
		time.Sleep(5500 * time.Millisecond)

		s.Write("/runs/new/1", "x")
		time.Sleep(10 * time.Second)
		ended, err := s.d.CancelPasses(t.Context(), "f", "")
		if err != nil || len(ended) != 1 || ended[0].Canceled != 2*191 {
			t.Errorf("%+v, %v", ended, err)
		}

		time.Sleep(time.Minute)
		if got, want := s.pathsOfRuns("f"), slices.Concat(want[:6], []string{"/runs/new"}, want[6:10]); !slices.Equal(got, want) {
			t.Errorf("the calls were for %q, want %q", got, want)
		}
	})
}

func TestNewLeaderCountsTheFilesOfFolders(t *testing.T) {
	onStage(t, takesASecond, func(t *testing.T, s *stage) {
		s.oldFiles("/runs/a", 5)
		s.oldFiles("/runs/b", 7)
		s.deploy("f", "//wake:on ready /runs/*/\n//wake:settle 1h\n"+handle)
		s.runOver("f", "/runs/*/**/*")
		s.newLeader()

		time.Sleep(10 * time.Second)
		if p := s.passes("f"); len(p) != 1 || p[0].Done != 0 || p[0].Total != 12 {
			t.Errorf("the progress is %+v", p)
		}
	})
}

// Only the file that no rule had selected is still named when its dead letter is retried.
func TestRetryOfAPassMeetsNarrowerRules(t *testing.T) {
	play := func(*scene) worker.Outcome {
		return worker.Outcome{Result: worker.Failed, Reason: "bad", Permanent: true}
	}
	onStage(t, play, func(t *testing.T, s *stage) {
		s.Write("/in/a", "x")
		s.Write("/out/b", "x")
		s.deploy("f", "//wake:on ready /in/*\n"+handle)
		s.runOver("f", "/*/?")
		time.Sleep(time.Minute)

		s.deploy("f", "//wake:on ready /in/*.old\n"+handle)
		s.Do(&fs.Requeue{IDs: []fs.InvocationID{s.letters()[0].ID, s.letters()[1].ID}})
		s.d.Requeued("f")
		time.Sleep(time.Minute)
		if again := s.pathsOfRuns("f")[2:]; !slices.Equal(again, []string{"/out/b"}) {
			t.Errorf("the retry has run %q", again)
		}
	})
}

func TestCanceledPassLeavesANewPart(t *testing.T) {
	onStage(t, takesASecond, func(t *testing.T, s *stage) {
		s.Write("/runs/a/1", "x")
		s.Write("/runs/a/2.part", "x")
		s.deploy("f", "//wake:on ready /runs/*/\n//wake:settle 5s\n"+handle)
		s.runOver("f", "/runs/*/**/*")
		s.move("/runs/a/2.part", "/runs/a/2")

		_, err := s.d.CancelPasses(t.Context(), "f", "")
		must(t, err)
		time.Sleep(time.Minute)
		s.wantStats("f", 1, 0, 0, 0)
	})
}

func TestSaveKeepsTheInterval(t *testing.T) {
	onStage(t, takesASecond, func(t *testing.T, s *stage) {
		for save := range 4 {
			s.deploy("f", fmt.Sprintf("//wake:every 10m\n//wake:attempts %d\n%s", 1+save, handle))
			time.Sleep(6 * time.Minute)
		}
		s.wantStats("f", 2, 0, 0, 0)

		s.deploy("f", "//wake:every 5m\n"+handle)
		time.Sleep(4 * time.Minute)
		s.wantStats("f", 2, 0, 0, 0)
	})
}

func TestOneScheduledRunWaits(t *testing.T) {
	slowAtFirst := func(s *scene) worker.Outcome {
		if s.events[0].Time.Second() == 1 {
			return s.take(20500 * time.Millisecond)
		}
		return succeeded
	}
	onStage(t, slowAtFirst, func(t *testing.T, s *stage) {
		s.deploy("f", "//wake:every 1s\n"+handle)
		time.Sleep(24500 * time.Millisecond)

		var seconds []int
		for _, run := range s.runs("f") {
			seconds = append(seconds, run.events[0].Time.Second())
		}
		if !slices.Equal(seconds, []int{1, 2, 22, 23, 24}) {
			t.Errorf("it has run for the seconds %v", seconds)
		}
		skips, _ := s.Out.Since(0, func(e *funcapi.Entry) bool { return e.Result == funcapi.ResultSkipped })
		if len(skips) != 1 || !strings.Contains(skips[0].Error, "skipped until") {
			t.Errorf("the log has %+v", skips)
		}
	})
}

// pages removes its input, and then collects one page in each step, up to last.
func pages(last int) func(*scene) worker.Outcome {
	return each(func(c *wake.Context, e wake.Event) error {
		cursor, _ := c.ReadFile("/cursor")
		if len(cursor) == 0 {
			if err := c.Remove(e.Path); err != nil {
				return err
			}
		}

		cursor = append(cursor, 'x')
		err := errors.Join(c.WriteFile("/cursor", cursor), c.WriteFile("/page", fmt.Append(nil, len(cursor))), collect(c, "/page"))
		if err != nil || len(cursor) == last {
			return err
		}
		return c.Again()
	})
}

func TestSteps(t *testing.T) {
	withRule(t, "ready /f/*", pages(12), func(t *testing.T, s *stage) {
		s.Write("/f/job", "x")
		time.Sleep(3500 * time.Millisecond)
		if got := s.d.Stepping("f"); len(got) != 1 || got[0].Steps != 3 {
			t.Errorf("it shows %+v", got)
		}

		s.wantCollected(strings.Fields("1 2 3 4 5 6 7 8 9 10 11 12")...)
		keys := make(map[string]bool)
		for _, run := range s.runs("f") {
			keys[run.host.Key()] = true
		}
		if stats := s.Stats("f"); len(keys) != 12 || stats.Done != 1 || stats.Backlog+stats.Dead != 0 {
			t.Errorf("%d keys; %+v", len(keys), stats)
		}
	})
}

func TestStepsAreCanceledAndResumed(t *testing.T) {
	for _, between := range []bool{false, true} {
		withRule(t, "ready /f/*", pages(6), func(t *testing.T, s *stage) {
			s.Write("/f/job", "x")
			time.Sleep(2500 * time.Millisecond)
			cancel := func() {
				if n, err := s.d.Cancel(t.Context(), "f", nil); n != 1 || err != nil {
					t.Errorf("%d canceled: %v", n, err)
				}
			}

			if between {
				s.paused(func() {
					time.Sleep(time.Second)
					cancel()
				})
				s.wantCollected("1", "2", "3")
			} else {
				cancel()
				s.wantCollected("1", "2")
			}

			s.Do(&fs.Requeue{IDs: []fs.InvocationID{s.letters()[0].ID}})
			s.d.Requeued("f")
			s.wantCollected("1", "2", "3", "4", "5", "6")
		})
	}
}

// imports collects its file in each of four steps, and the first also appends to it.
var imports = each(func(c *wake.Context, e wake.Event) error {
	name := fmt.Sprint("/cursor", e.Time.UnixNano())
	cursor, _ := c.ReadText(name)
	err := c.WriteFile(name, []byte(cursor+"x"))
	if cursor == "" {
		text, _ := c.ReadText(e.Path)
		err = errors.Join(err, c.WriteFile(e.Path, []byte(text+"+")))
	}
	if cursor == "xxx" {
		return errors.Join(err, collect(c, name))
	}
	return errors.Join(err, c.Again())
})

func TestStepsEndWhenTheirInputChanges(t *testing.T) {
	const own = "\n//wake:ignore own"
	for name, tt := range map[string]struct {
		rule, letter string
		change       func(s *stage)
		before       int // complete imports, before the retry of the letter and after it
		after        int
	}{
		"its mode":    {"ready /f/*" + own, "", func(s *stage) { s.chmod("/f/a", 0o600) }, 1, 1},
		"written":     {"ready /f/*" + own, "written again", func(s *stage) { s.Write("/f/a", "2") }, 1, 1},
		"removed":     {"ready /f/*" + own, "moved or removed", func(s *stage) { s.remove("/f/a") }, 0, 0},
		"under close": {"close /f/*" + own, "written again", func(s *stage) { s.Write("/f/a", "2") }, 1, 2},
		"in a pass":   {"ready /other/*", "written again", func(s *stage) { s.Write("/f/a", "2") }, 0, 1},
		"its mate":    {"ready /f/a\n//wake:needs {name}.b" + own, "arrived again", func(s *stage) { s.Write("/f/a.b", "2") }, 1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			withRule(t, tt.rule, imports, func(t *testing.T, s *stage) {
				if strings.Contains(tt.rule, "needs") {
					s.Write("/f/a.b", "1")
				}
				s.Write("/f/a", "1")
				if name == "in a pass" {
					s.runOver("f", "/f/*")
				}
				time.Sleep(2500 * time.Millisecond)
				tt.change(s)
				s.wantCollected(slices.Repeat([]string{"xxxx"}, tt.before)...)

				dead := s.letters()
				if tt.letter == "" && len(dead) == 0 {
					return
				}
				if len(dead) != 1 || tt.letter == "" || !strings.Contains(dead[0].Error, tt.letter+" after step 2") {
					results, _ := s.results()
					t.Fatalf("the log has %s; the dead letters: %+v", results, dead)
				}
				s.Do(&fs.Requeue{IDs: []fs.InvocationID{dead[0].ID}})
				s.d.Requeued("f")
				s.wantCollected(slices.Repeat([]string{"xxxx"}, tt.after)...)
				if stats := s.Stats("f"); stats.Dead+stats.Backlog != 0 {
					t.Errorf("%+v", stats)
				}
			})
		})
	}
}

func TestStepsEndWhenTheirFolderChanges(t *testing.T) {
	play := each(func(c *wake.Context, e wake.Event) error {
		done, _ := c.ReadText("/steps")
		if len(done) >= 3 {
			return nil
		}
		return errors.Join(c.WriteFile("/steps", []byte(done+"x")), c.WriteFile(e.Path+"/own", []byte(done)), c.Again())
	})

	for name, tt := range map[string]struct {
		change     func(s *stage)
		done, dead uint64
	}{
		"a visitor":   {func(s *stage) { s.Write("/f/a/.DS_Store", "x") }, 1, 0},
		"a removal":   {func(s *stage) { s.remove("/f/a/1") }, 0, 1},
		"a move":      {func(s *stage) { s.move("/f/a/1", "/1") }, 0, 1},
		"a late file": {func(s *stage) { s.Write("/f/a/3", "x") }, 1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			withRule(t, "ready /f/*/\n//wake:settle 1s", play, func(t *testing.T, s *stage) {
				s.Write("/f/a/1", "x")
				s.Write("/f/a/2", "x")
				time.Sleep(3500 * time.Millisecond)
				tt.change(s)

				time.Sleep(time.Minute)
				s.wantStats("f", tt.done, tt.dead, tt.dead, 0)
				if note, err := s.Meta.Note(t.Context(), fs.StepsNote("f", "/f/a")); len(note) > 0 || err != nil {
					t.Errorf("the note is left: %q, %v", note, err)
				}
			})
		})
	}
}

// Each file rings a bell, for which the steps run, as in the sample deliver.
func TestStepsGoOnOverTheFunctionsOwnFile(t *testing.T) {
	play := each(func(c *wake.Context, e wake.Event) error {
		if e.Path != "/f/bell" {
			return c.WriteFile("/f/bell", []byte(e.Name))
		}
		done, _ := c.ReadText("/steps")
		if len(done) == 6 {
			return nil
		}
		return errors.Join(c.WriteFile("/steps", []byte(done+"x")), c.Again())
	})
	withRule(t, "ready /f/*", play, func(t *testing.T, s *stage) {
		s.Write("/f/a", "x")
		time.Sleep(2500 * time.Millisecond)
		s.Write("/f/b", "x")
		time.Sleep(time.Minute)
		s.wantStats("f", 4, 0, 0, 0)
	})
}

func TestStepsNeedASingleEvent(t *testing.T) {
	withRule(t, "ready /f/*\n//wake:batch 5 1s", pages(6), func(t *testing.T, s *stage) {
		s.Write("/f/job", "x")
		s.wantCollected()
		if dead := s.letters(); len(dead) != 1 || !strings.Contains(dead[0].Error, "needs Handle") {
			t.Errorf("the dead letters: %+v", dead)
		}
	})
}
