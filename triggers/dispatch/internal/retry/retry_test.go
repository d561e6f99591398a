package retry

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/run/egress"
	"github.com/wakefs/wakefs/triggers/run/gate"
)

const second = time.Second

func failure(f run.FunctionError) run.CallEnd {
	f.Msg = "boom"
	return run.Failed(&f)
}

func TestDecide(t *testing.T) {
	var (
		lost       = errors.New("lost")
		done       = run.CallEnd{Kind: run.EndDone}
		conflict   = run.CallEnd{Kind: run.EndConflict, Err: errors.New("changed")}
		failed     = failure(run.FunctionError{})
		permanent  = failure(run.FunctionError{Permanent: true})
		postponed  = failure(run.FunctionError{RetryAfter: time.Hour})
		suspected  = run.CallEnd{Kind: run.EndSuspected, Err: failed.Err, Failure: failed.Failure}
		serverDown = failure(run.FunctionError{Outage: &egress.Outage{Cause: "db is down"}})
		serverBusy = failure(run.FunctionError{Outage: &egress.Outage{Cause: "db is busy", RetryAfter: time.Minute}})

		usual    = Policy{MaxAttempts: 5, WaitsForServers: true}
		failures = Policy{MaxAttempts: 5, HasFailureCall: true}

		firstRetry = Decision{Action: Retry, Stage: fs.StageFailed, Error: "boom", Delay: second / 10}
		downReason = wait.Reason{Cause: wait.Server, Detail: "boom\ndb is down"}
	)
	tooOften := func(runs int) Decision {
		d := firstRetry
		d.Error = fmt.Sprintf("it ran %d times, and each time its reads conflicted with another change: changed", runs)
		return d
	}

	for name, tt := range map[string]struct {
		end     run.CallEnd
		policy  Policy
		history History // Events is 1 unless set
		want    Decision
	}{
		"done": {done, usual, History{FilesGone: true}, Decision{Action: Done}},
		"done with a failure": {
			done, failures, History{GivenUpFor: "x"}, Decision{Action: Done, Error: "it has failed for good: x"},
		},

		"canceled":     {conflict, usual, History{Stop: StopCanceled}, Decision{Action: Canceled, Error: CanceledText}},
		"revoked":      {permanent, usual, History{Stop: StopRevoked}, Decision{Action: Return, Error: RevokedText}},
		"leader stops": {failed, usual, History{Stop: StopLeader}, Decision{Action: Return}},

		"conflict": {conflict, usual, History{}, Decision{Action: Repeat, Delay: time.Millisecond}},
		"tenth conflict": {
			conflict, usual, History{Repeats: 9}, Decision{Action: Repeat, Delay: 10 * time.Millisecond, Exclusive: true},
		},
		"many conflicts": {
			conflict, usual, History{Repeats: 24}, Decision{Action: Repeat, Delay: longestPause, Alone: true},
		},
		"long conflicts": {
			conflict, usual, History{Repeats: 2, LongRuns: 3},
			Decision{Action: Repeat, Delay: 3 * time.Millisecond, Alone: true},
		},
		"too many conflicts":      {conflict, usual, History{Repeats: run.MaxConflicts}, tooOften(51)},
		"too many long conflicts": {conflict, usual, History{Repeats: 3, LongRuns: 4}, tooOften(4)},
		"suspected":               {suspected, usual, History{Suspected: 3}, Decision{Action: Repeat, Delay: time.Millisecond}},
		"suspected too often":     {suspected, usual, History{Suspected: 4}, firstRetry},

		"no node": {
			run.CallEnd{Kind: run.EndNoNode, Err: lost}, usual, History{},
			Decision{Action: Wait, Reason: wait.Reason{Cause: wait.Node}, Delay: second},
		},
		"no worker": {
			run.CallEnd{Kind: run.EndNoWorker, Err: lost}, usual, History{Attempts: 4},
			Decision{Action: Wait, Reason: wait.Reason{Cause: wait.Worker, Detail: "lost"}, Delay: second},
		},
		"failover": {
			run.Failover(lost), usual, History{FilesGone: true},
			Decision{Action: Wait, Reason: wait.Reason{Cause: wait.Cluster, Detail: "lost"}, Delay: second},
		},
		"no space": {
			run.CallEnd{Kind: run.EndNoSpace, Err: lost}, usual, History{},
			Decision{
				Action: Wait, Reason: wait.Reason{Cause: wait.Space, Detail: "lost"}, Delay: 2 * second,
				Error: wait.Reason{Cause: wait.Space, Detail: "lost"}.Text(),
			},
		},
		"open file": {
			failure(run.FunctionError{Obstacle: &gate.Obstacle{Path: "/a", Ino: 7}}), usual, History{},
			Decision{
				Action: Wait, Reason: wait.Reason{Cause: wait.OpenFile, Path: "/a"},
				Error: `it waits until "/a" is closed`,
			},
		},
		"postponed": {
			postponed, usual, History{Attempts: 4},
			Decision{
				Action: Wait, Reason: wait.Reason{Cause: wait.Function, Detail: "boom"}, Delay: time.Hour,
				Error: "again in 1h0m0s: boom",
			},
		},
		"locked": {
			failure(run.FunctionError{RetryAfter: second, Locked: "/db"}), usual, History{},
			Decision{
				Action: Wait, Reason: wait.Reason{Cause: wait.Lock, Path: "/db"}, Delay: second,
				Error: "again in 1s: boom",
			},
		},

		"server down": {
			serverDown, usual, History{Outage: Outage{Tries: 1}, FilesGone: true},
			Decision{Action: Wait, Reason: downReason, Delay: second, Error: "again in 1s: boom\ndb is down"},
		},
		"server still down": {
			serverDown, usual, History{Outage: Outage{Tries: 3, Waited: time.Minute}},
			Decision{
				Action: Wait, Reason: downReason, Delay: 30 * second, CountOnly: true,
				Error: "again in 30s: boom\ndb is down (try 3 in 1m0s)",
			},
		},
		"server down for a day": {
			serverDown, usual, History{Outage: Outage{Tries: 300, Waited: 24 * time.Hour}},
			Decision{
				Action: Retry, Stage: fs.StageFailed, Delay: second / 10,
				Error: "boom\nit has waited for 24 hours, and db is down",
			},
		},
		"server busy": {
			serverBusy, usual, History{Outage: Outage{Tries: 1}},
			Decision{
				Action: Wait, Reason: wait.Reason{Cause: wait.Server, Detail: "boom\ndb is busy"}, Delay: time.Minute,
				Error: "again in 1m0s: boom\ndb is busy", Pause: time.Minute,
			},
		},
		"server busy, with attempts": {
			serverBusy, Policy{MaxAttempts: 2}, History{},
			Decision{Action: Retry, Stage: fs.StageFailed, Error: "boom", Delay: second / 10, Pause: time.Minute},
		},

		"gone": {permanent, failures, History{FilesGone: true}, Decision{Action: Drop, Error: "the file is gone: boom"}},
		"gone and postponed": {
			postponed, usual, History{FilesGone: true}, Decision{Action: Drop, Error: "the file is gone: again in 1h0m0s: boom"},
		},

		"failed":            {failed, failures, History{}, firstRetry},
		"commit has failed": {run.CallEnd{Kind: run.EndFailed, Err: errors.New("boom")}, usual, History{}, firstRetry},
		"failed again": {
			failed, usual, History{Attempts: 2},
			Decision{Action: Retry, Stage: fs.StageFailed, Error: "boom", Delay: 1600 * time.Millisecond},
		},
		"batch": {
			permanent, usual, History{Events: 16},
			Decision{Action: Split, Stage: fs.StageFailed, Error: "boom", Delay: second / 10, BatchSize: 8},
		},
		"last attempt": {
			failed, Policy{}, History{}, Decision{Action: GiveUp, Stage: fs.StageFailed, Error: "boom", Delay: second / 10},
		},
		"permanent": {
			permanent, usual, History{}, Decision{Action: GiveUp, Stage: fs.StageFailed, Error: "boom", Delay: second / 10},
		},
		"given up": {
			failed, failures, History{Attempts: 4},
			Decision{Action: GiveUp, Stage: fs.StageGivenUp, Error: "it has failed for good: boom"},
		},
		"unfit for its sandbox": {
			failure(run.FunctionError{Permanent: true, Unfit: true}), failures, History{},
			Decision{Action: GiveUp, Stage: fs.StageFailed, Error: "boom", Delay: second / 10},
		},
		"call for the failure": {
			failed, failures, History{Attempts: 1, GivenUpFor: "x"},
			Decision{Action: GiveUp, Stage: fs.StageFailed, Error: "x\nthe call for that failure has failed too: boom"},
		},
	} {
		tt.history.Events = max(1, tt.history.Events)
		got := Decide(tt.end, tt.policy, tt.history)
		if got != tt.want {
			t.Errorf("%s:\n got %+v\nwant %+v", name, got, tt.want)
		}

		if tt.history.FilesGone && DependsOnFiles(tt.end, tt.policy, tt.history) != (tt.want.Action == Drop) {
			t.Errorf("%s: DependsOnFiles is wrong", name)
		}
	}
}

// For any batch size and number of attempts, an event is alone at its last attempt, and not much
// earlier.
func TestPoisonEventEndsAlone(t *testing.T) {
	for _, attempts := range []uint32{2, 3, 4, 5, 20, 100} {
		for n := 1; n <= 1000; n++ {
			size, calls := n, 1
			for failed := uint32(1); failed < attempts; failed++ {
				if size > 1 {
					calls++
				}
				size = splitSize(size, attempts-failed)
			}
			if size != 1 || attempts == 5 && n == 1000 && calls != 5 {
				t.Fatalf("%d events, %d attempts: batch of %d at the last attempt, after %d batched calls", n, attempts,
					size, calls)
			}
		}
	}
}

// A starving function blocks others only occasionally, and a slow one never does.
func TestExclusiveRunsAreBounded(t *testing.T) {
	exclusive := 0
	for conflicts := range run.MaxConflicts {
		if needsExclusive(conflicts, maxExclusive) {
			exclusive++
		}
		if needsExclusive(conflicts, maxExclusive+1) {
			t.Errorf("a slow call blocks others after %d conflicts", conflicts)
		}
	}
	if exclusive == 0 || exclusive > run.MaxConflicts/5 {
		t.Errorf("others are blocked during %d of %d runs", exclusive, run.MaxConflicts)
	}
}

func TestMissingProgramIsAwaitedOnlyOnTheLastNode(t *testing.T) {
	end := run.Failed(&run.FunctionError{Msg: "no ffmpeg", Unfit: true, RetryAfter: time.Minute})
	for elsewhere, want := range map[bool]time.Duration{false: time.Minute, true: 0} {
		d := Decide(end, Policy{MaxAttempts: 1}, History{Events: 1, OtherNodeMayRun: elsewhere})
		if d.Action != Wait || d.Delay != want {
			t.Errorf("another node may run it: %t; got %+v", elsewhere, d)
		}
	}
}
