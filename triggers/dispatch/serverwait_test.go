package dispatch

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
	"github.com/wakefs/wakefs/triggers/worker"
)

// A port of this machine, which refuses connections until it is opened.
type port struct {
	fd      int
	address string
}

func closedPort(t *testing.T) *port {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	must(t, err)
	t.Cleanup(func() { syscall.Close(fd) })
	must(t, syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	at, err := syscall.Getsockname(fd)
	must(t, err)
	return &port{fd, fmt.Sprint("127.0.0.1:", at.(*syscall.SockaddrInet4).Port)}
}

func (p *port) open(t *testing.T) { must(t, syscall.Listen(p.fd, 128)) }

// withServerDown runs a test with a function "f" that connects to a closed port, on the given node.
// If it cannot connect, it ends with failure.
func withServerDown(t *testing.T, node string, failure worker.Outcome, test func(*testing.T, *stage, *port),
	directives ...string,
) {
	server := closedPort(t)
	play := func(s *scene) worker.Outcome {
		conn, err := s.host.Dial(s.ctx, server.address)
		if err != nil {
			return failure
		}
		conn.Close()
		return succeeded
	}
	onStage(t, play, func(t *testing.T, s *stage) {
		s.connectingFunction(t, node, server, directives...)
		test(t, s, server)
	})
}

// connectingFunction adds a function "f" that may connect to server, and runs on the given node.
func (s *stage) connectingFunction(t *testing.T, node string, server *port, directives ...string) {
	must(t, s.d.o.HTTP.AllowTCP([]string{server.address}))
	if node != "a" {
		s.join(node)
	}
	s.install(node, "tool")
	s.function("f", append(directives, "//wake:allow run tool", "//wake:allow tcp "+server.address)...)
	time.Sleep(3 * time.Second)
}

var noLuck = worker.Outcome{Result: worker.Failed, Reason: "no luck"}

func TestCallsWaitForTheirServer(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, node := range []string{"a", "b"} {
		t.Run("on "+node, func(t *testing.T) {
			withServerDown(t, node, noLuck, func(t *testing.T, s *stage, server *port) {
				began := time.Now()
				s.arrive("f", 1)
				time.Sleep(2 * time.Minute)
				s.Write("/f/0", "again") // waits behind the first
				s.Write("/f/other", "x")
				time.Sleep(time.Hour)

				s.wantStats("f", 0, 0, 0, 3)
				cause, since := s.outage("f")
				if cause != server.address+" is unreachable: connection refused" || since.Sub(began).Abs() > time.Second {
					t.Errorf("on %s, it waits since %v, because %q", node, since.Sub(began), cause)
				}
				if _, waited := s.longestWait("f"); (time.Since(began) - waited).Abs() > time.Second {
					t.Errorf("on %s, it has put off an event for %v", node, waited)
				}
				results, _ := s.results()
				if tries, logged := len(s.runs("f")), strings.Count(results, funcapi.ResultPostponed); tries < 40 || tries > 60 || logged != 10 {
					t.Errorf("on %s, two events were tried %d times in an hour, and logged %d times", node, tries, logged)
				}
				for _, run := range s.runs("f") {
					if run.events[0].Size != 1 || run.node != node {
						t.Fatalf("%+v ran on %s", run.events[0], run.node)
					}
				}

				// The first success ends the backoff of the others.
				server.open(t)
				for s.Stats("f").Done == 0 {
					time.Sleep(time.Second)
				}
				time.Sleep(3 * time.Second)
				s.wantStats("f", 3, 0, 0, 0)
				_, waited := s.longestWait("f")
				if cause, _ := s.outage("f"); cause != "" || waited > 0 {
					t.Errorf("on %s, it still waits, because %q", node, cause)
				}
			})
		})
	}
}

func TestWaitForServerEnds(t *testing.T) {
	t.Parallel()
	withServerDown(t, "a", noLuck, func(t *testing.T, s *stage, _ *port) {
		s.arrive("f", 1)
		time.Sleep(time.Minute)

		// Most of the day is skipped, since it would take seconds to simulate.
		call := s.waiting()
		s.d.mu.Lock()
		p := s.d.mu.q.WaitOf(&call[0])
		p.Outage.Since -= int64(sched.MaxOutage - 12*time.Minute)
		s.d.mu.q.Postpone(call, p, s.d.now())
		s.d.mu.Unlock()

		time.Sleep(10 * time.Minute)
		s.wantStats("f", 0, 0, 0, 1)

		time.Sleep(10 * time.Minute)
		s.wantStats("f", 0, 5, 1, 0)
		if _, e := s.results(); !strings.Contains(e.Error, "it has waited for 24 hours") {
			t.Errorf("%+v", e)
		}
	})
}

func TestWhichFailuresWaitForServer(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		failure   worker.Outcome
		directive string
		failed    uint64 // 0: it waits
	}{
		"attempts":  {noLuck, "//wake:attempts 5", 5},
		"retry":     {noLuck, "//wake:retry 2", 2},
		"permanent": {worker.Outcome{Result: worker.Failed, Reason: "never", Permanent: true}, "", 1},
		"cpu":       {worker.Outcome{Result: worker.Exceeded, Budget: worker.CPU, Reason: "cpu budget of 10s exceeded"}, "", 5},
		"wall":      {worker.Outcome{Result: worker.Exceeded, Budget: worker.Wall, Reason: "wall budget of 1m exceeded"}, "", 0},
		"panic":     {worker.Outcome{Result: worker.Panicked, Reason: "nil pointer"}, "", 0},
		"asks":      {worker.Outcome{Result: worker.Failed, Reason: "later", RetryAfter: time.Hour}, "//wake:attempts 1", 0},
	} {
		t.Run(name, func(t *testing.T) {
			withServerDown(t, "a", tt.failure, func(t *testing.T, s *stage, _ *port) {
				s.arrive("f", 1)
				time.Sleep(time.Minute)
				dead := min(tt.failed, 1)
				s.wantStats("f", 0, tt.failed, dead, 1-dead)
				if cause, _ := s.outage("f"); (cause == "") != (dead == 1) {
					t.Errorf("the cause of its wait is %q", cause)
				}
			}, tt.directive)
		})
	}
}

// A batch that waits is neither split nor joined by later events, so its key stays the same.
func TestBatchWaitsForServer(t *testing.T) {
	t.Parallel()
	withServerDown(t, "a", noLuck, func(t *testing.T, s *stage, server *port) {
		s.arrive("f", 3)
		time.Sleep(time.Minute)
		s.Write("/f/a", "x")
		s.Write("/f/b", "x")
		time.Sleep(time.Minute)
		s.function("f", "//wake:batch 10 1s", "//wake:allow tcp "+server.address) // both are due at once
		time.Sleep(time.Minute)
		server.open(t)
		time.Sleep(5 * time.Minute)

		s.wantStats("f", 5, 0, 0, 0)
		keys := make(map[string]bool)
		for _, run := range s.runs("f") {
			keys[run.host.Key()] = true
		}
		if len(keys) != 2 {
			t.Errorf("two batches had %d keys", len(keys))
		}
	}, "//wake:batch 10 1s")
}

// Neither a new leader nor the removal of its file ends a call's wait, and a new version is tried
// at once.
func TestWaitForServerOutlastsChanges(t *testing.T) {
	t.Parallel()
	withServerDown(t, "a", noLuck, func(t *testing.T, s *stage, server *port) {
		s.arrive("f", 1)
		time.Sleep(time.Minute)
		s.remove("/f/0")

		s.Stop()
		s.Start(NewDispatcher(s.d.o).Run) // the stage still uses s.d
		time.Sleep(20 * time.Minute)
		s.wantStats("f", 0, 0, 0, 1)

		server.open(t)
		s.function("f", "//wake:allow tcp "+server.address)
		time.Sleep(refreshEvery + time.Second)
		s.wantStats("f", 1, 0, 0, 0)
		s.Stop()
	})
}

func TestRetryAfterOfServerHoldsAllCalls(t *testing.T) {
	onStage(t, byName, func(t *testing.T, s *stage) {
		s.function("quick")
		s.function("quick2")
		s.d.mu.Lock()
		busy := s.d.mu.triggers["quick"]
		s.d.mu.Unlock()
		s.d.pauseFunction(&busy, "x is busy", time.Minute)

		s.arrive("quick", 1)
		s.arrive("quick2", 1)
		time.Sleep(59 * time.Second)
		s.wantReasons("x is busy, and has asked for a pause of 1m0s")

		time.Sleep(1100 * time.Millisecond)
		s.wantStats("quick", 1, 0, 0, 0)
	})
}
