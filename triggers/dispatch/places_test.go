package dispatch

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// A stage is a cluster in virtual time, whose nodes run one Go function for all scripts.
type stage struct {
	*cluster
	play        func(*scene) worker.Outcome
	usersActive atomic.Bool

	mu       sync.Mutex
	peers    []Peer
	programs map[string]worker.Grants // by node
	scenes   []*scene
}

// A scene is one run of a function.
type scene struct {
	ctx           context.Context
	node, trigger string
	events        []wake.Event
	attempt       int
	host          *run.LiveHost
	hostMu        sync.Mutex
	began         time.Time
	ended         atomic.Bool
}

var succeeded = worker.Outcome{Result: worker.Succeeded}

// take lets time pass, and succeeds.
func (s *scene) take(d time.Duration) worker.Outcome {
	_ = fs.Sleep(s.ctx, d) // the pool reports a cancellation
	return succeeded
}

// stagePool is the Pool of one node of a stage.
type stagePool struct {
	*recordingPool
	stage *stage
	node  string
}

func (p stagePool) InvokeBatch(
	ctx context.Context, prog *script.Program, events []wake.Event, attempt int, _ wake.Budget, host worker.Host,
) (worker.Outcome, error) {
	s := &scene{
		ctx: ctx, node: p.node, trigger: prog.Spec.Name, events: events, attempt: attempt, host: host.(*run.LiveHost),
		began: time.Now(),
	}
	defer s.ended.Store(true)
	s.host.SharedBy(&s.hostMu)
	p.stage.mu.Lock()
	p.stage.scenes = append(p.stage.scenes, s)
	p.stage.mu.Unlock()
	out := p.stage.play(s)
	out.Wall = max(1, time.Since(s.began))
	return out, ctx.Err()
}

// onStage runs a test on a leader "a" with four slots.
func onStage(t *testing.T, play func(*scene) worker.Outcome, test func(t *testing.T, s *stage)) {
	testkit.Simulate(t, func(t *testing.T) {
		s := &stage{play: play, programs: make(map[string]worker.Grants)}
		s.cluster = newClusterWith(t, stagePool{stage: s, node: "a", recordingPool: new(recordingPool)})
		o := s.d.o
		o.ID, o.Name, o.Runnable = "a", "a", s.runnableOn("a")
		o.Quiet = func() float64 {
			if s.usersActive.Load() {
				return 0
			}
			return 1
		}
		s.d = NewDispatcher(o)
		s.KeepAlive()
		s.run()
		go func() {
			for fs.Sleep(t.Context(), time.Second) == nil {
				s.mu.Lock()
				d, peers := s.d, slices.Clone(s.peers)
				s.mu.Unlock()
				d.SetPeers(t.Context(), peers)
			}
		}()
		test(t, s)
		s.Stop()
	})
}

// newLeader replaces the dispatcher, as after a failover.
func (s *stage) newLeader() {
	s.Stop()
	s.mu.Lock()
	s.d = NewDispatcher(s.d.o)
	s.mu.Unlock()
	s.run()
}

func (s *stage) runnableOn(node string) func() worker.Grants {
	return func() worker.Grants {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.programs[node]
	}
}

// install sets the grants of a node, which are given as it reports them.
func (s *stage) install(node string, programs ...string) {
	text, err := json.Marshal(programs)
	must(s.T, err)
	var grants worker.Grants
	must(s.T, json.Unmarshal(text, &grants))

	s.mu.Lock()
	defer s.mu.Unlock()
	s.programs[node] = grants
}

// join adds a node with four slots, and waits until the leader knows it.
func (s *stage) join(node string, programs ...string) {
	session, err := s.Home.OpenSession(s.T.Context(), node)
	must(s.T, err)
	go func() {
		for fs.Sleep(s.T.Context(), 5*time.Second) == nil {
			_ = client.KeepSessionAlive(s.T.Context(), session) // a lost session fails the test elsewhere
		}
	}()
	r := run.NewRunner(run.Options{
		Meta: session, Stripes: s.d.o.Stripes, Clock: s.Clock, Workers: 4, Runnable: s.runnableOn(node),
		Pool: stagePool{stage: s, node: node}, Secrets: s.d.o.Secrets, HTTP: s.d.o.HTTP,
	})
	s.install(node, programs...)
	s.mu.Lock()
	s.peers = append(s.peers, Peer{ID: node, Name: node, Well: true, Idle: 1, Ask: r.Serve})
	s.mu.Unlock()
	time.Sleep(1500 * time.Millisecond)
}

// function deploys a function for the files in the folder of its name.
func (s *stage) function(name string, directives ...string) {
	s.deploy(name, fmt.Sprintf("//wake:on arrive /%s/*\n%s\n%s", name, strings.Join(directives, "\n"), handle))
}

// arrive creates n files for a function.
func (s *stage) arrive(function string, n int) {
	for i := range n {
		s.Write(fmt.Sprintf("/%s/%d", function, i), "x")
	}
}

// runs returns a function's runs so far.
func (s *stage) runs(function string) []*scene {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.scenes), func(x *scene) bool { return x.trigger != function })
}

// wantRunning checks the nodes on which a function is running, one letter for each call.
func (s *stage) wantRunning(function, want string) {
	s.T.Helper()
	var nodes []string
	for _, x := range s.runs(function) {
		if !x.ended.Load() {
			nodes = append(nodes, x.node)
		}
	}
	slices.Sort(nodes)
	if strings.Join(nodes, "") != want {
		s.T.Errorf("%s is running on %q, want %q", function, strings.Join(nodes, ""), want)
	}
}

func (s *stage) wantStats(function string, done, failed, dead, backlog uint64) {
	s.T.Helper()
	if got := s.Stats(function); got.Done != done || got.Failed != failed || got.Dead != dead || got.Backlog != backlog {
		s.T.Errorf("%s: %+v, want %d done, %d failed, %d dead, %d waiting", function, got, done, failed, dead, backlog)
	}
}

// byName is a function whose name says what it does.
func byName(s *scene) worker.Outcome {
	switch {
	case strings.HasPrefix(s.trigger, "quick"):
		return s.take(time.Millisecond)
	case s.trigger == "ask":
		s.host.Waiting(true)
		defer s.host.Waiting(false)
	}
	return s.take(time.Minute)
}

func TestNetworkWaitsHoldNoSlot(t *testing.T) {
	onStage(t, byName, func(t *testing.T, s *stage) {
		s.function("ask", "//wake:concurrency 100")
		s.function("slow")
		s.arrive("ask", 12)
		time.Sleep(time.Second)
		s.arrive("slow", 3)
		time.Sleep(time.Second)
		s.wantRunning("ask", strings.Repeat("a", 12))
		s.wantRunning("slow", "aaa")
		time.Sleep(time.Minute)

		// Beyond the bound they hold slots, but not the reserved one.
		s.arrive("ask", 100)
		time.Sleep(time.Second)
		s.wantRunning("ask", strings.Repeat("a", 4*waitersPerSlot+3))
		time.Sleep(4 * time.Minute)
		s.wantStats("ask", 112, 0, 0, 0)
	})
}

func TestNetworkWaitsHoldNoSlotOfAnotherNode(t *testing.T) {
	onStage(t, byName, func(t *testing.T, s *stage) {
		s.join("b", "curl")
		s.function("ask", "//wake:concurrency 12", "//wake:allow run curl")
		s.arrive("ask", 12)
		time.Sleep(5 * time.Second)
		s.wantRunning("ask", strings.Repeat("b", 12))
		time.Sleep(time.Minute)
		s.wantStats("ask", 12, 0, 0, 0)
		s.d.mu.Lock()
		defer s.d.mu.Unlock()
		if free := s.d.peers.list[0].freeLocked(); free != 4 {
			t.Errorf("%d slots are free in the end", free)
		}
	})
}

// However many slow functions are called for the first time, a fast one runs at once.
func TestFirstCallsLeaveRoomForFastFunctions(t *testing.T) {
	onStage(t, byName, func(t *testing.T, s *stage) {
		s.function("quick")
		s.function("quick-new")
		s.arrive("quick", 1)
		time.Sleep(time.Second)
		for i := range 10 {
			s.function(fmt.Sprint("slow", i))
			s.arrive(fmt.Sprint("slow", i), 1)
			if i == 3 { // four hold all slots; a new function gets its trial
				s.arrive("quick-new", 1)
				time.Sleep(200 * time.Millisecond)
				s.wantStats("quick-new", 1, 0, 0, 0)
			}
		}
		time.Sleep(time.Second)
		s.arrive("quick", 20)
		time.Sleep(50 * time.Millisecond)
		s.wantStats("quick", 21, 0, 0, 0)
		if running, _, _ := s.d.Load(); running != 7 {
			t.Errorf("%d slow calls are running with four workers", running)
		}
		time.Sleep(2 * time.Minute)

		// Once they are known, they leave the reserved slot alone.
		for i := range 10 {
			s.arrive(fmt.Sprint("slow", i), 1)
		}
		time.Sleep(time.Second)
		if running, _, _ := s.d.Load(); running != 3 {
			t.Errorf("%d calls of functions that are known to be slow", running)
		}
	})
}

func TestCallsGoToNodesWithTheirPrograms(t *testing.T) {
	onStage(t, byName, func(t *testing.T, s *stage) {
		why := func(want string) {
			t.Helper()
			if got := s.waitFor("video", wait.Grant).Detail; !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("%q, want %q", got, want)
			}
		}
		s.function("video", "//wake:allow run ffmpeg ffprobe", "//wake:concurrency 100")
		s.function("quick")
		why("no node may run ffmpeg or ffprobe: run `wakefs function allow video` on a node")
		s.arrive("video", 20)
		s.join("b", "ffmpeg")
		why("no node may run ffprobe:")
		s.join("c", "ffprobe")
		why("no single node may run ffmpeg and ffprobe")
		s.arrive("quick", 5)
		time.Sleep(time.Hour)
		s.wantStats("video", 0, 0, 0, 20)
		s.wantStats("quick", 5, 0, 0, 0)
		if _, _, executed := s.d.Load(); executed != 5 {
			t.Errorf("%d calls were started", executed)
		}

		s.install("b", "ffmpeg", "ffprobe")
		time.Sleep(2 * time.Second)
		why("")
		s.wantRunning("video", "bbbb")
		s.function("slow") // the calls that wait for b hold no slots elsewhere
		s.arrive("slow", 4)
		time.Sleep(time.Second)
		if n := len(s.runs("slow")); n != 4 {
			t.Errorf("%d calls of another function", n)
		}
		time.Sleep(time.Minute)
		s.install("a", "ffmpeg", "ffprobe")
		time.Sleep(3 * time.Second)
		s.wantRunning("video", "aaaabbbb")

		s.install("a")
		s.mu.Lock()
		s.peers[0].Well = false
		s.mu.Unlock()
		time.Sleep(2 * time.Minute)
		why("node b may run ffmpeg and ffprobe, but takes no calls")
		s.wantStats("video", 12, 0, 0, 8)
		s.join("d", "ffmpeg", "ffprobe")
		time.Sleep(3 * time.Minute)
		s.wantStats("video", 20, 0, 0, 0)
	})
}

func TestProgramsOfASingleNode(t *testing.T) {
	onStage(t, byName, func(t *testing.T, s *stage) {
		s.function("video", "//wake:allow run ffmpeg")
		s.arrive("video", 5)
		time.Sleep(time.Minute)
		s.wantStats("video", 0, 0, 0, 5)
		s.install("a", "ffmpeg")
		time.Sleep(3 * time.Second)
		s.wantRunning("video", "aaa")
	})
}

func TestEventsWaitForABrokenSandbox(t *testing.T) {
	onStage(t, byName, func(t *testing.T, s *stage) {
		s.install("a", "--no-sandbox AppArmor denies it")
		s.function("video", "//wake:allow run ffmpeg")
		s.arrive("video", 1)
		time.Sleep(time.Minute)
		s.wantStats("video", 0, 0, 0, 1)
		if why := s.waitFor("video", wait.Grant).Detail; !strings.HasSuffix(why, "AppArmor denies it") {
			t.Errorf("the reason is %q", why)
		}
	})
}

func TestReasonNamesTheNodeThatCannotUseItsGrant(t *testing.T) {
	const hangs = "--unusable --run-path /nas\n/nas does not answer"
	onStage(t, byName, func(t *testing.T, s *stage) {
		why := func(want string) {
			t.Helper()
			time.Sleep(3 * time.Second)
			if got := s.waitFor("copy", wait.Grant).Detail; !strings.HasPrefix(got, want) {
				t.Errorf("%q, want %q", got, want)
			}
		}
		s.function("copy", "//wake:allow run rclone", "//wake:allow path /nas")

		s.install("a", hangs)
		why("no node may run rclone")
		s.install("a", "rclone", hangs)
		why("the node cannot show programs /nas: /nas does not answer")
		s.join("b")
		why("node a cannot show programs /nas:")
		s.install("a")
		s.install("b", "rclone", hangs)
		why("node b cannot show programs /nas:")
	})
}

func TestPreviewOnANodeWithThePrograms(t *testing.T) {
	write := func(s *scene) worker.Outcome {
		f, _, err := s.host.Open("/made", wake.OpenWrite|wake.OpenCreate, 0o644)
		if err == nil {
			err = f.Close()
		}
		if err != nil {
			return worker.Outcome{Result: worker.Failed, Reason: err.Error()}
		}
		return succeeded
	}
	onStage(t, write, func(t *testing.T, s *stage) {
		s.function("video", "//wake:allow run ffmpeg")
		list, err := s.Meta.Triggers(t.Context())
		must(t, err)
		preview := func() (funcapi.Entry, error) {
			return s.d.Preview(t.Context(), &list[0], fs.Event{Type: fs.EventArrive})
		}
		if _, err := preview(); err == nil || !strings.Contains(err.Error(), "wakefs function allow video") {
			t.Errorf("without a node: %v", err)
		}
		s.join("b", "ffmpeg")
		if e, err := preview(); err != nil || e.Result != "done" || e.Node != "b" || !slices.Contains(e.Effects, "create made") {
			t.Errorf("%+v, %v", e, err)
		}
		src, err := s.Meta.TriggerSource(t.Context(), "video", list[0].Version)
		must(t, err)
		files := map[string]string{"draft.go": string(src) + "// not saved\n"}
		prog, err := script.Compile("draft", files)
		must(t, err)
		e, err := s.d.PreviewDraft(t.Context(), "draft", files, prog, fs.Cred{}, fs.Event{Type: fs.EventArrive})
		if err != nil || e.Result != "done" || e.Node != "b" || !slices.Contains(e.Effects, "create made") {
			t.Errorf("a draft: %+v, %v", e, err)
		}
		if files := e.Previewed; len(files) != 1 || files[0].Path != "/made" {
			t.Errorf("the other node has sent the files %+v", files)
		}
		if _, err := s.Meta.Lookup(t.Context(), fs.RootIno, "made"); fs.KindOf(err) != fs.KindNotFound {
			t.Errorf("the preview has had an effect: %v", err)
		}
	})
}

func TestFailureAfterAConflictOnAnotherNodeUsesNoAttempt(t *testing.T) {
	needsMate := func(s *scene) worker.Outcome {
		if _, err := s.host.Stat("/mate", true); err != nil {
			s.take(time.Second)
			return worker.Outcome{Result: worker.Failed, Reason: err.Error()}
		}
		return succeeded
	}

	onStage(t, needsMate, func(t *testing.T, s *stage) {
		s.join("b", "ffmpeg")
		s.function("video", "//wake:allow run ffmpeg", "//wake:attempts 1")
		time.Sleep(time.Minute)

		s.arrive("video", 1)
		time.Sleep(time.Second / 2)
		s.wantRunning("video", "b")
		s.Write("/mate", "x")
		time.Sleep(time.Minute)
		s.wantStats("video", 1, 0, 0, 0)
	})
}
