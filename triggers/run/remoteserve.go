package run

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/run/egress"
	"github.com/wakefs/wakefs/triggers/run/gate"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// This file is the protocol for calls on other nodes. A request uses the binary encoding of package
// fs, because paths are arbitrary bytes. A response is JSON, like log entries. Each release skips
// the fields it does not know.

// Task is a request to run one attempt of a call.
type Task struct {
	Trigger fs.Trigger
	Started int64  // ns, by the leader's clock
	Policy  string // the leader's HTTP allowlist
	Call    []fs.Invocation
	Preview bool      // the changes are discarded
	Draft   []byte    // of a preview: the packed source, unless it is the live version
	Pass    gate.Pass // of any other
}

func (q *Task) Append(b []byte) []byte {
	b = q.Trigger.Append(b)
	b = fs.AppendInt(b, q.Started)
	b = fs.AppendBytes(b, q.Policy)
	b = fs.AppendUint(b, uint(len(q.Call)))
	for i := range q.Call {
		b = q.Call[i].Append(b)
	}
	if q.Preview {
		return fs.AppendBytes(fs.AppendUint(b, uint(1)), q.Draft)
	}
	return q.Pass.Append(fs.AppendUint(b, uint(0)))
}

func (q *Task) decode(b []byte) error {
	d := fs.Decoder{B: b}
	q.Trigger.Decode(&d)
	q.Started, q.Policy = d.Int(), d.String()
	for n := d.Count(); n > 0 && d.Err == nil; n-- {
		var inv fs.Invocation
		inv.Decode(&d)
		q.Call = append(q.Call, inv)
	}
	q.Preview = d.Uint() == 1
	if q.Preview {
		q.Draft = []byte(d.String())
	} else {
		q.Pass.Decode(&d)
	}
	if d.Err == nil && len(q.Call) == 0 {
		return errors.New("a call without events")
	}
	return d.Err
}

// Offer describes a node's capabilities to the leader.
type Offer struct {
	Workers int    `json:"workers"` // concurrent calls
	CPUs    int    `json:"cpus"`
	HTTP    string `json:"http,omitempty"` // its HTTP allowlist
	Started int64  `json:"started"`        // ns; a change may mean an upgrade

	Grants worker.Grants `json:"programs"`
}

// Equal reports whether two offers are the same.
func (o *Offer) Equal(x *Offer) bool { return reflect.DeepEqual(o, x) }

// outcome is how an attempt ended.
type outcome string

const (
	wasDone     outcome = "done"
	wasFailure  outcome = "failed"    // the function failed
	wasRefused  outcome = "refused"   // the metadata rejected the commit; see Kind
	wasUnfit    outcome = "unfit"     // not run: the node cannot run this version
	wasFailover outcome = "elsewhere" // not run, or unknown: fail over
)

// Response is the reply to a task. The reply to an empty request has only Offer and Running.
type Response struct {
	Offer  Offer         `json:"offer"`
	Result outcome       `json:"result,omitempty"`
	Kind   fs.Kind       `json:"kind,omitempty"`
	Error  string        `json:"error,omitempty"`
	Entry  funcapi.Entry `json:"entry"` // the attempt's usage, output and effects

	// With wasFailure, the fields of the FunctionError:
	Budget     *worker.Resource `json:"budget,omitempty"` // nil only from release 0.10.0
	Permanent  bool             `json:"permanent,omitempty"`
	Overlaps   bool             `json:"overlaps,omitempty"`
	Unfit      bool             `json:"unfit,omitempty"`
	RetryAfter time.Duration    `json:"retry_after_ns,omitempty"`
	Outage     *egress.Outage   `json:"outage,omitempty"`
	Obstacle   *gate.Obstacle   `json:"obstacle,omitempty"`
	Conflicted bool             `json:"conflicted,omitempty"`
	Locked     string           `json:"locked,omitempty"`

	Running []progress `json:"running,omitempty"`

	Previewed []funcapi.PreviewFile `json:"previewed,omitempty"` // see Entry.Previewed
	Contended string                `json:"contended,omitempty"` // see calllog.Contended
	Postponed funcapi.Postponements `json:"postponed,omitempty"` // see calllog.Postponed
}

// setEnd records how the run has ended.
func (a *Response) setEnd(end CallEnd) {
	if end.Err != nil {
		a.Error = end.Err.Error()
	}

	switch f := end.Failure; {
	case end.Kind == EndDone:
		a.Result = wasDone
	case f != nil:
		a.Result, a.Error = wasFailure, f.Msg
		a.Budget = &f.Budget
		a.Permanent, a.Overlaps, a.Unfit, a.Conflicted = f.Permanent, f.Overlaps, f.Unfit, f.conflicted
		a.RetryAfter, a.Outage, a.Obstacle, a.Locked = f.RetryAfter, f.Outage, f.Obstacle, f.Locked
	case end.Kind == EndConflict && !fs.Undecided(end.Err): // also a failure that is blamed on one
		a.Result, a.Kind = wasRefused, fs.KindOf(end.Err)
	case end.Kind == EndNoSpace:
		a.Result, a.Kind = wasRefused, fs.KindNoSpace
	case end.Unfit:
		a.Result = wasUnfit
	default:
		a.Result = wasFailover
	}
}

// End returns how the run has ended. What only concerns its node, such as a worker that does not
// start, is an EndFailover.
func (a *Response) End() CallEnd {
	switch a.Result {
	case wasDone:
		return CallEnd{Kind: EndDone}
	case wasFailure:
		return Failed(&FunctionError{
			Msg: a.Error, Budget: a.exceededBudget(), Permanent: a.Permanent, Unfit: a.Unfit, conflicted: a.Conflicted,
			RetryAfter: a.RetryAfter, Outage: a.Outage, Obstacle: a.Obstacle, Locked: a.Locked, Overlaps: a.Overlaps,
		})
	case wasRefused:
		return endOfError(fs.E("propose", a.Kind, "", errors.New(a.Error)))
	case wasUnfit:
		return unfit(errors.New(a.Error))
	}
	return Failover(errors.New(a.Error))
}

// exceededBudget returns the budget that a function has exceeded. A node of release 0.10.0 names it
// only in the text, which nothing else may take apart.
func (a *Response) exceededBudget() worker.Resource {
	if a.Budget != nil {
		return *a.Budget
	}
	if name, _, found := strings.Cut(a.Error, " budget of "); found {
		return worker.Resource(name)
	}
	return ""
}

// Running returns the number of calls that are executing for another node.
func (r *Runner) Running() int { return int(r.running.Load()) }

// Serve runs one attempt of a call for the leader and returns the response. An error means that the
// attempt did not run or that its outcome is unknown.
func (r *Runner) Serve(ctx context.Context, req []byte) ([]byte, error) {
	a := Response{Offer: Offer{
		Workers: r.o.Workers, CPUs: runtime.NumCPU(), HTTP: r.o.HTTP.Policy(), Started: r.started,
		Grants: NodeGrants(r.o),
	}}
	if len(req) == 0 {
		a.Running = r.Progress()
		return json.Marshal(&a)
	}
	var q Task
	if err := q.decode(req); err != nil {
		return nil, fs.E("run function", fs.KindInvalid, "", err)
	}
	r.running.Add(1)
	defer r.running.Add(-1)
	end := r.serve(ctx, &q, &a)
	if ctx.Err() != nil || errors.Is(end.Err, worker.ErrClosed) {
		return nil, fs.Errorf("run function", fs.KindUnavailable, q.Trigger.Name,
			"canceled: the node is stopping, or the leader no longer waits")
	}
	a.setEnd(end)
	return json.Marshal(&a)
}

// serve runs the attempt, and records its usage and output in a.
func (r *Runner) serve(ctx context.Context, q *Task, a *Response) CallEnd {
	t := &q.Trigger
	prog, err := r.programOf(ctx, q)
	if errors.As(err, new(funcapi.ScriptErrors)) { // this node runs another release
		return unfit(err)
	}
	if err != nil {
		return Failover(err)
	}

	if len(prog.Spec.HTTP) > 0 && q.Policy != r.o.HTTP.Policy() {
		return unfit(errors.New("its HTTP allowlist differs from the leader's"))
	}
	if n := GrantsOf(t, prog.Spec); !n.MetBy(a.Offer.Grants) {
		// not unfit: the offer tells the leader, and the program may come back
		return Failover(fmt.Errorf("it may not %s", DescribeGrants(n.missing(a.Offer.Grants), "or")))
	}
	if len(prog.Spec.Secrets) > 0 {
		if err := r.o.Secrets.Reload(); err != nil {
			return Failover(err)
		}
	}

	a.Entry.Time = time.Unix(0, q.Started)
	if q.Preview {
		end := r.Preview(ctx, t, prog, q.Call, &a.Entry, len(q.Draft) > 0)
		a.Previewed = a.Entry.Previewed
		return end
	}

	var n Reads
	end := r.Attempt(n.Counting(ctx), t, prog, q.Call, &a.Entry, &q.Pass)
	a.Contended = a.Entry.Contended
	a.Postponed = a.Entry.Postponed
	NoteReads(&a.Entry, &n)
	return end
}

// programOf returns the compiled script of a task.
func (r *Runner) programOf(ctx context.Context, q *Task) (*script.Program, error) {
	if len(q.Draft) > 0 {
		return script.Load(q.Trigger.Name, q.Draft)
	}
	return r.Program(ctx, &q.Trigger)
}

// MergeAttempt adds the results of an attempt on another node.
func MergeAttempt(e *funcapi.Entry, x *funcapi.Entry) {
	e.Wall, e.CPU, e.Memory, e.Read, e.Written, e.Ops, e.Output = x.Wall, x.CPU, x.Memory, x.Read, x.Written, x.Ops, x.Output
	e.Effects, e.Wrote, e.Again, e.Rejected, e.Cold = x.Effects, x.Wrote, x.Again, x.Rejected, x.Cold
	e.ReadNear, e.ReadFar = e.ReadNear+x.ReadNear, e.ReadFar+x.ReadFar
	e.HTTP = append(e.HTTP, x.HTTP[:min(len(x.HTTP), maxCalls-len(e.HTTP))]...)
	e.TCP = append(e.TCP, x.TCP[:min(len(x.TCP), maxCalls-len(e.TCP))]...)
}
