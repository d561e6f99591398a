package run

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/run/egress"
	"github.com/wakefs/wakefs/triggers/run/gate"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

var (
	succeeded = worker.Outcome{Result: worker.Succeeded}
	failed    = worker.Outcome{Result: worker.Failed, Reason: "boom"}
	postponed = worker.Outcome{Result: worker.Failed, Reason: "early", RetryAfter: time.Hour}
	tooSlow   = worker.Outcome{Result: worker.Exceeded, Budget: worker.Wall, Reason: "wall budget of 1s exceeded"}
	tooLarge  = worker.Outcome{Result: worker.Exceeded, Budget: worker.Memory, Reason: "memory budget of 1MiB exceeded"}

	errLost    = errors.New("lost")
	openFile   = &gate.Obstacle{Path: "/in/a", Ino: 7}
	serverDown = &egress.Outage{Cause: "db:5432 is unreachable"}
)

func refusalOf(kind fs.Kind) error { return fs.Errorf("propose", kind, "", "refused") }

// ends has a case for each rule of classify. text is a part of the error.
var ends = map[string]struct {
	facts     facts
	kind      EndKind
	text      string
	permanent bool
	outage    bool
	unfit     bool
}{
	"success": {facts: facts{outcome: succeeded}, kind: EndDone},
	"success, and more": {
		facts: facts{outcome: succeeded, asksAgain: true, waited: true, outage: serverDown}, kind: EndDone,
	},
	"error": {facts: facts{outcome: failed, advice: "\ntry this"}, kind: EndFailed, text: "boom\ntry this"},
	"permanent error": {
		facts: facts{outcome: worker.Outcome{Result: worker.Failed, Permanent: true}}, kind: EndFailed, permanent: true,
	},
	"RetryAfter": {facts: facts{outcome: postponed}, kind: EndPostponed, text: "again in 1h0m0s: early"},

	"no worker":   {facts: facts{aborted: fmt.Errorf("%w", startError{})}, kind: EndNoWorker},
	"no build":    {facts: facts{aborted: &FunctionError{Msg: "no build", RetryAfter: time.Second}}, kind: EndPostponed},
	"no accounts": {facts: facts{aborted: &FailoverError{Err: errLost}}, kind: EndFailover, text: "lost"},
	"overtaken": {
		facts: facts{aborted: fs.E("call", fs.KindConflict, "", errOvertaken), obstacle: openFile}, kind: EndConflict,
	},
	"open file": {facts: facts{outcome: succeeded, obstacle: openFile}, kind: EndObstacle, text: `"/in/a" is closed`},
	"locked file": {
		facts: facts{outcome: failed, claimErr: &host.InUseError{Path: "/db"}}, kind: EndPostponed, text: "/db",
	},
	"lock has gone": {facts: facts{outcome: succeeded, claimErr: errLost}, kind: EndFailover},

	"ignored error of Reject": {
		facts: facts{outcome: postponed, misuse: errLost}, kind: EndFailed, text: "lost", permanent: true,
	},
	"Again in a batch": {
		facts: facts{spec: &script.Spec{Batch: 2}, outcome: succeeded, asksAgain: true},
		kind:  EndFailed, text: "single event", permanent: true,
	},
	"Again for a failure": {
		facts: facts{outcome: succeeded, asksAgain: true, isFailureCall: true}, kind: EndFailed, text: "failed for good",
	},
	"Again and Reject": {
		facts: facts{outcome: succeeded, asksAgain: true, rejected: true}, kind: EndFailed, text: "both", permanent: true,
	},

	"server down":            {facts: facts{outcome: failed, outage: serverDown}, kind: EndFailed, outage: true},
	"server hangs":           {facts: facts{outcome: tooSlow, outage: serverDown}, kind: EndFailed, outage: true},
	"server is not to blame": {facts: facts{outcome: tooLarge, outage: serverDown}, kind: EndFailed},

	"lost metadata": {
		facts: facts{outcome: failed, lostMetadata: true, fullDisks: true}, kind: EndFailover, text: "boom",
	},
	"full disks":        {facts: facts{outcome: failed, fullDisks: true, waited: true}, kind: EndNoSpace, text: "add a disk"},
	"unreachable nodes": {facts: facts{outcome: tooSlow, waited: true}, kind: EndFailover, text: "unreachable nodes"},
	"dry run has no excuse": {
		facts: facts{outcome: failed, fullDisks: true, waited: true, dryRun: true}, kind: EndFailed,
	},
	"failed on another file": {
		facts: facts{outcome: failed, changedSinceGate: true}, kind: EndConflict, text: "as it began",
	},

	"changed reads": {facts: facts{outcome: failed, changedReads: true}, kind: EndConflict, text: "boom"},
	"changed reads, or server": {
		facts: facts{outcome: failed, changedReads: true, usedNetwork: true}, kind: EndSuspected,
	},
	"changed reads and budget": {facts: facts{outcome: tooLarge, changedReads: true}, kind: EndFailed},
	"changed reads and outage": {
		facts: facts{outcome: failed, changedReads: true, usedNetwork: true, outage: serverDown}, kind: EndFailed, outage: true,
	},
	"changed reads and a busy server": {
		facts: facts{outcome: postponed, changedReads: true, usedNetwork: true}, kind: EndPostponed,
	},

	"leader is busy": {
		facts: facts{outcome: failed, txErr: refusalOf(fs.KindWouldBlock)}, kind: EndPostponed, text: "memory",
	},
	"leader is gone": {facts: facts{outcome: succeeded, txErr: refusalOf(fs.KindUnavailable)}, kind: EndFailover},
	"too large": {
		facts: facts{outcome: failed, txErr: refusalOf(fs.KindBudget)}, kind: EndFailed, text: "too large", permanent: true,
	},
	"too large to send": {
		facts: facts{outcome: succeeded, commitErr: refusalOf(fs.KindTooBig), remote: true}, kind: EndFailover, unfit: true,
	},
	"too large to send, with programs": {
		facts: facts{spec: &script.Spec{Run: []string{"tool"}}, outcome: succeeded, commitErr: refusalOf(fs.KindTooBig), remote: true},
		kind:  EndFailed, permanent: true,
	},

	"not stored":              {facts: facts{outcome: succeeded, storeErr: errLost}, kind: EndFailed, text: "cannot store"},
	"not stored: full":        {facts: facts{outcome: succeeded, storeErr: errLost, fullDisks: true}, kind: EndNoSpace},
	"not stored: unreachable": {facts: facts{outcome: succeeded, storeErr: errLost, waited: true}, kind: EndFailover},
	"saw another file":        {facts: facts{outcome: succeeded, changedSinceGate: true}, kind: EndConflict},
	"shards lost":             {facts: facts{outcome: succeeded, lostErr: errLost}, kind: EndFailover},
	"commit conflicts":        {facts: facts{outcome: succeeded, commitErr: refusalOf(fs.KindConflict)}, kind: EndConflict},
	"commit has no space":     {facts: facts{outcome: succeeded, commitErr: refusalOf(fs.KindNoSpace)}, kind: EndNoSpace},
	"commit is undecided":     {facts: facts{outcome: succeeded, commitErr: refusalOf(fs.KindUnavailable)}, kind: EndFailed},
}

// startError stands for a worker.StartError, whose cause only its own package can set.
type startError struct{}

func (startError) Error() string { return "start worker" }

func (startError) As(target any) bool {
	_, ok := target.(**worker.StartError)
	return ok
}

func withSpec(f facts) *facts {
	f.spec = cmp.Or(f.spec, &script.Spec{})
	return &f
}

func TestClassify(t *testing.T) {
	for name, tt := range ends {
		end := classify(withSpec(tt.facts))
		if end.Kind != tt.kind || end.Unfit != tt.unfit || (end.Err == nil) != (tt.kind == EndDone) {
			t.Errorf("%s: it ends as %+v, want kind %d", name, end, tt.kind)
			continue
		}
		if end.Err != nil && !strings.Contains(end.Err.Error(), tt.text) {
			t.Errorf("%s: the error is %q, want %q in it", name, end.Err, tt.text)
		}

		failure := cmp.Or(end.Failure, &FunctionError{})
		if failure.Permanent != tt.permanent || (failure.Outage != nil) != tt.outage {
			t.Errorf("%s: the failure is %+v", name, failure)
		}
	}
}

// The check for changed reads costs a request, so only a failure that it can explain asks for one.
func TestDependsOnReads(t *testing.T) {
	for name, want := range map[string]bool{
		"error": true, "RetryAfter": true, "success": false, "open file": false, "full disks": false,
		"too large": false, "server hangs": false, "failed on another file": false,
	} {
		if got := dependsOnReads(*withSpec(ends[name].facts)); got != want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

// The leader learns of a run on another node what it would know of its own. Only what concerns that
// node becomes a failover.
func TestResponseCarriesTheEnd(t *testing.T) {
	for name, tt := range ends {
		sent := classify(withSpec(tt.facts))
		var response, received Response
		response.setEnd(sent)
		b, err := json.Marshal(&response)
		if err = errors.Join(err, json.Unmarshal(b, &received)); err != nil {
			t.Fatal(err)
		}

		want := sent.Kind
		if want == EndNoWorker || want == EndFailed && sent.Failure == nil {
			want = EndFailover
		}
		got := received.End()
		if got.Kind != want || got.Unfit != sent.Unfit || !reflect.DeepEqual(got.Failure, sent.Failure) {
			t.Errorf("%s: %+v arrives as %+v", name, sent, got)
		}
	}
}
