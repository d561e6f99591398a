package dispatch

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/run/egress"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
	"github.com/wakefs/wakefs/triggers/worker"
)

// hereAndElsewhere runs a test twice: a function "f" with the given directives runs on the leader,
// and on another node.
func hereAndElsewhere(t *testing.T, play func(*scene) worker.Outcome, test func(t *testing.T, s *stage, node string),
	directives ...string,
) {
	for _, node := range []string{"a", "b"} {
		t.Run("on "+node, func(t *testing.T) {
			onStage(t, play, func(t *testing.T, s *stage) {
				s.join("b")
				s.install(node, "tool")
				s.function("f", append(directives, "//wake:allow run tool")...)
				time.Sleep(2 * time.Second)
				test(t, s, node)
			})
		})
	}
}

// results returns the results of the calls in the log, and the last entry.
func (s *stage) results() (results string, last funcapi.Entry) {
	list, _ := s.Out.Since(0, func(e *funcapi.Entry) bool { return e.Invocation != 0 })
	for _, last = range list {
		results += last.Result + " "
	}
	return strings.TrimSpace(results), last
}

func (s *stage) waiting() []fs.Invocation {
	list, err := s.Meta.Waiting(s.T.Context(), "", 0, 100, false)
	must(s.T, err)
	return list
}

func TestRetryAfterUsesNoAttempt(t *testing.T) {
	play := func(s *scene) worker.Outcome {
		if s.began.Sub(s.events[0].Time) < 95*time.Second {
			return worker.Outcome{Result: worker.Failed, Reason: "not ready", RetryAfter: 30 * time.Second}
		}
		return succeeded
	}
	hereAndElsewhere(t, play, func(t *testing.T, s *stage, _ string) {
		s.arrive("f", 1)
		time.Sleep(10 * time.Second)
		w := s.d.WaitsOf(&s.waiting()[0])[0]
		until, reason := w.Until, w.Text()
		if time.Until(until).Round(time.Second) != 20*time.Second || reason != "not ready" {
			t.Errorf("postponed for %v: %q", time.Until(until), reason)
		}
		if _, e := s.results(); e.Error != "again in 30s: not ready" {
			t.Errorf("%+v", e)
		}
		s.d.Forget("f") // as after dropping another event
		time.Sleep(2 * time.Minute)
		s.wantStats("f", 1, 0, 0, 0)
		runs := s.runs("f")
		for i, run := range runs {
			if at := run.began.Sub(runs[0].began).Round(time.Second); run.attempt != 1 || at != time.Duration(i)*30*time.Second {
				t.Errorf("run %d is attempt %d, after %v", i, run.attempt, at)
			}
		}
		if results, _ := s.results(); results != "postponed postponed postponed postponed done" {
			t.Error(results)
		}
		if pace, _ := s.Out.Pace("f"); pace.Used.Woken != 1 {
			t.Errorf("%+v", pace)
		}
	}, "//wake:attempts 1")
}

// A permanent failure makes a dead letter of its own event, but not of the rest of a batch.
func TestPermanentFailure(t *testing.T) {
	play := func(s *scene) worker.Outcome {
		if slices.ContainsFunc(s.events, func(e wake.Event) bool { return e.Name == "0" }) {
			return worker.Outcome{Result: worker.Failed, Reason: "never", Permanent: true}
		}
		return succeeded
	}
	hereAndElsewhere(t, play, func(t *testing.T, s *stage, _ string) {
		s.arrive("f", 1)
		time.Sleep(time.Minute)
		s.wantStats("f", 0, 1, 1, 0)
		s.function("batch", "//wake:batch 10 1s")
		s.arrive("batch", 10)
		time.Sleep(time.Minute)
		if got := s.Stats("batch"); got.Done != 9 || got.Dead != 1 {
			t.Errorf("%+v", got)
		}
	})
}

// transcode reads the attributes of its file, and prints its progress for a minute.
func transcode(s *scene) worker.Outcome {
	s.hostMu.Lock()
	_, err := s.host.Stat(s.events[0].Path, true)
	if err == nil {
		err = s.host.Mkdir("/result-"+s.events[0].Name, 0o755)
	}
	s.hostMu.Unlock()
	if err != nil {
		return worker.Outcome{Result: worker.Failed, Reason: err.Error()}
	}
	for i := 0; i < 6 && s.ctx.Err() == nil; i++ {
		s.host.Output(fmt.Appendf(nil, "frame=%d\r", i))
		s.take(10 * time.Second)
	}
	return succeeded
}

func TestLastLineAndCancel(t *testing.T) {
	hereAndElsewhere(t, transcode, func(t *testing.T, s *stage, node string) {
		s.arrive("f", 3)
		time.Sleep(25 * time.Second)
		events := s.waiting()
		if u := s.d.Underway()[events[0].ID]; u.Output != "frame=2" || u.Node != node {
			t.Errorf("%+v", u)
		}
		if _, err := s.d.Cancel(t.Context(), "f", []fs.InvocationID{events[0].ID, events[2].ID}); fs.KindOf(err) != fs.KindNotFound {
			t.Errorf("canceling an event that is not running: %v", err)
		}
		s.wantRunning("f", node+node)
		if n, err := s.d.Cancel(t.Context(), "f", []fs.InvocationID{events[0].ID}); n != 1 || err != nil {
			t.Errorf("%d, %v", n, err)
		}
		if results, e := s.results(); results != "dead" || e.Error != errCanceled.Error() || e.Wall < 25*time.Second {
			t.Errorf("%s: %+v", results, e)
		}
		time.Sleep(time.Millisecond)
		s.wantRunning("f", node+node) // the next has started, so the node is not suspected
		if n, err := s.d.Cancel(t.Context(), "f", nil); n != 2 || err != nil {
			t.Errorf("%d, %v", n, err)
		}
		time.Sleep(2 * time.Minute)
		s.wantStats("f", 0, 3, 3, 0)
		if _, err := s.Meta.Lookup(t.Context(), fs.RootIno, "result-0"); fs.KindOf(err) != fs.KindNotFound || len(s.runs("f")) != 3 {
			t.Errorf("%d runs; the result of the first: %v", len(s.runs("f")), err)
		}
		s.Do(&fs.Requeue{IDs: []fs.InvocationID{events[0].ID}})
		time.Sleep(2 * time.Minute)
		s.wantStats("f", 1, 3, 2, 0)
	}, "//wake:concurrency 2")
}

type memorySecrets struct{ blob []byte }

func (m *memorySecrets) Load() ([]byte, error) { return m.blob, nil }
func (m *memorySecrets) Save(b []byte) error   { m.blob = b; return nil }

func TestLastLineHidesSecrets(t *testing.T) {
	const secret = "first-half\rsecond-half"
	long := strings.Repeat("x", 495)
	lines := []struct{ printed, shown string }{
		{"key " + secret + " sent\n", "*** sent"},
		{"start\nkey " + secret[:8], "start"},
		{long + secret[:10] + "\n", long + "*** … (cut)"},
	}
	play := func(s *scene) worker.Outcome {
		if _, err := s.host.Secret("key"); err != nil {
			return worker.Outcome{Result: worker.Failed, Reason: err.Error()}
		}
		s.host.Output([]byte(lines[s.events[0].Name[0]-'0'].printed))
		return s.take(time.Minute)
	}
	onStage(t, play, func(t *testing.T, s *stage) {
		secrets, err := egress.OpenSecrets(new(memorySecrets))
		must(t, err)
		must(t, secrets.Set("key", secret, 0, time.Now()))
		s.d.o.Secrets = secrets
		s.function("f", "//wake:secret key")
		s.arrive("f", len(lines))
		time.Sleep(time.Second)
		for i, line := range lines {
			if got := s.d.Underway()[s.waiting()[i].ID].Output; got != line.shown {
				t.Errorf("%q is shown as %q", line.printed, got)
			}
		}
	})
}

func TestDroppedCallStops(t *testing.T) {
	hereAndElsewhere(t, transcode, func(t *testing.T, s *stage, _ string) {
		s.arrive("f", 1)
		time.Sleep(10 * time.Second)
		s.Do(&fs.Requeue{IDs: []fs.InvocationID{s.waiting()[0].ID}, Drop: true})
		time.Sleep(run.CheckEvery + time.Second)
		s.wantRunning("f", "")
		if results, _ := s.results(); results != "dropped" {
			t.Error(results)
		}
	})
}

func (s *stage) chmod(name string, mode uint32) {
	a, err := s.Files.Resolve(s.T.Context(), name, true)
	must(s.T, err)
	s.Do(&fs.SetAttr{Ino: a.Ino, Set: fs.SetMode, Mode: mode})
}

// A long call starts over soon after its input has changed. If the input never rests, the third
// repetition has a read view and commits.
func TestLongCallAndChmod(t *testing.T) {
	hereAndElsewhere(t, transcode, func(t *testing.T, s *stage, _ string) {
		s.arrive("f", 1)
		for i := range 12 {
			time.Sleep(10 * time.Second)
			s.chmod("/f/0", 0o600+uint32(i))
		}
		s.wantStats("f", 1, 0, 0, 0)
		runs := s.runs("f")
		if len(runs) != 4 || runs[3].began.Sub(runs[0].began) > 30*time.Second+run.CheckEvery+time.Second {
			t.Errorf("%d runs, the last after %v", len(runs), runs[len(runs)-1].began.Sub(runs[0].began))
		}
	})
}

// No read view helps a call whose output keeps changing, so its attempt fails.
func TestLongCallIsRepeatedThreeTimes(t *testing.T) {
	play := func(s *scene) worker.Outcome {
		s.hostMu.Lock()
		err := s.host.SetXattr(s.events[0].Path, "user.seen", nil, wake.XattrAny)
		s.hostMu.Unlock()
		if err != nil {
			return worker.Outcome{Result: worker.Failed, Reason: err.Error()}
		}
		return s.take(time.Minute)
	}
	hereAndElsewhere(t, play, func(t *testing.T, s *stage, _ string) {
		s.arrive("f", 1)
		for i := range 20 {
			time.Sleep(10 * time.Second)
			s.chmod("/f/0", 0o600+uint32(i))
		}
		if results, e := s.results(); results != "dead" || len(s.runs("f")) != 4 || !strings.HasPrefix(e.Error, "it ran 4 times") {
			t.Errorf("%d runs, %s: %+v", len(s.runs("f")), results, e)
		}
	}, "//wake:attempts 1")
}

// convert reads its file, writes a result into a new folder at its start or at its end, and takes
// longer for each further file. The name of the function says what else it does.
func convert(s *scene) worker.Outcome {
	c := wake.NewContext(s.host, wake.Invocation{Budget: waketest.Budget})
	in, out := s.events[0].Path, "/out/deep/"+s.events[0].Name
	locked := func(do func() error) error {
		s.hostMu.Lock()
		defer s.hostMu.Unlock()
		return do()
	}
	err := locked(func() (err error) {
		c.Exists(out)
		switch s.trigger {
		case "late":
			_, err = c.ReadFile(in)
			return err
		case "lists":
			_, _ = c.ReadDir("/out/deep")
		case "misses":
			c.Exists("/out/deep/0")
		case "closes":
			err = errors.Join(c.MkdirAll("/out"), c.Chmod("/out", 0o700))
		case "tags":
			_, err = c.ListXattr(in)
		}
		return errors.Join(err, c.WriteFileFrom(out, []byte("result"), in))
	})
	s.take(time.Duration(1+s.events[0].Name[0]-'0') * 20 * time.Second)
	err = errors.Join(err, locked(func() error {
		switch s.trigger {
		case "late":
			return c.WriteFileFrom(out, []byte("result"), in)
		case "removes":
			return c.Remove(in)
		}
		return nil
	}))
	if err != nil {
		return worker.Outcome{Result: worker.Failed, Reason: err.Error()}
	}
	return succeeded
}

// converting starts convert under a name for some files, calls meanwhile, and counts the runs.
func converting(t *testing.T, name string, files, wantRuns int, meanwhile func(s *stage)) {
	hereAndElsewhere(t, convert, func(t *testing.T, s *stage, _ string) {
		s.function(name, "//wake:allow run tool")
		time.Sleep(2 * time.Second)
		s.arrive(name, files)
		time.Sleep(10 * time.Second)
		meanwhile(s)
		time.Sleep(5 * time.Minute)
		s.wantStats(name, uint64(files), 0, 0, 0)
		if got := len(s.runs(name)); got != wantRuns {
			t.Errorf("%d runs, want %d", got, wantRuns)
		}
		for i := range files {
			if _, err := s.Files.Resolve(t.Context(), fmt.Sprint("/out/deep/", i), true); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestLongCallsShareNewFolder(t *testing.T) {
	testkit.Slow(t)
	for name, runs := range map[string]int{"early": 2, "late": 2, "lists": 3, "misses": 3, "closes": 3} {
		t.Run(name, func(t *testing.T) { converting(t, name, 2, runs, func(*stage) {}) })
	}
	t.Run("another's folder", func(t *testing.T) {
		converting(t, "early", 1, 2, func(s *stage) {
			_, err := s.Files.MkdirAll(s.T.Context(), &fs.Cred{UID: ada}, "/out", 0o755)
			must(s.T, err)
		})
	})
}

func TestLongCallAndHarmlessChanges(t *testing.T) {
	touch := func(ino fs.Ino) fs.Op { return &fs.SetAttr{Ino: ino, Set: fs.SetMtimeNow} }
	tag := func(ino fs.Ino) fs.Op { return &fs.SetXattr{Ino: ino, Name: "user.tag"} }
	link := func(ino fs.Ino) fs.Op { return &fs.Link{Ino: ino, Parent: fs.RootIno, Name: "second"} }
	deny := func(ino fs.Ino) fs.Op { // the mode stays 0644
		list := acl.List{
			{Tag: acl.Owner, Perm: 6}, {Tag: acl.NamedUser, ID: bob}, {Tag: acl.OwningGroup, Perm: 4},
			{Tag: acl.Mask, Perm: 4}, {Tag: acl.Other, Perm: 4},
		}
		return &fs.SetXattr{Ino: ino, Name: acl.Access, Value: list.Bytes()}
	}
	for _, tt := range []struct {
		name, function string
		change         func(fs.Ino) fs.Op
		runs           int
	}{
		{"touch", "early", touch, 1}, {"tag", "late", tag, 1}, {"link", "early", link, 1},
		{"ACL", "early", deny, 2}, {"tag that it has read", "tags", tag, 2}, {"touch what it removes", "removes", touch, 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			converting(t, tt.function, 1, tt.runs, func(s *stage) {
				a, err := s.Files.Resolve(s.T.Context(), "/"+tt.function+"/0", true)
				must(s.T, err)
				s.Do(tt.change(a.Ino))
			})
		})
	}
}

func TestDeadLetterOfEarlierContentIsDropped(t *testing.T) {
	play := func(s *scene) worker.Outcome {
		if s.events[0].Size < 2 {
			return worker.Outcome{Result: worker.Failed, Reason: "half a file", Permanent: true}
		}
		return succeeded
	}
	hereAndElsewhere(t, play, func(t *testing.T, s *stage, _ string) {
		for round := range uint64(2) { // before and after the dispatcher has read the dead letters
			s.Write(fmt.Sprint("/f/other", round), "x")
			s.Write("/f/upload", "x")
			time.Sleep(time.Minute)
			s.Write("/f/upload", "xx")
			time.Sleep(time.Minute)
			if got := s.Stats("f"); got.Done != round+1 || got.Dead != round+1 {
				t.Errorf("round %d: %+v", round, got)
			}
		}
	})
}
