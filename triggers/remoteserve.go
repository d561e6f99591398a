package triggers

import (
	"context"
	"encoding/json"
	"errors"
	"runtime"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// What nodes say to each other about calls. A question is in the encoding of fs, since paths are any bytes; an answer is JSON, as the entries of the log are.
// Releases that run side by side skip what they do not know.

// task is an attempt of a call that one node asks another for.
type task struct {
	trigger fs.Trigger
	started int64  // ns, by the clock of the node that leads
	policy  string // Outbound.policy of that node
	call    []fs.Invocation
}

func (q *task) append(b []byte) []byte {
	b = q.trigger.Append(b)
	b = fs.AppendInt(b, q.started)
	b = fs.AppendBytes(b, q.policy)
	b = fs.AppendUint(b, uint(len(q.call)))
	for i := range q.call {
		b = q.call[i].Append(b)
	}
	return b
}

func (q *task) decode(b []byte) error {
	d := fs.Decoder{B: b}
	q.trigger.Decode(&d)
	q.started, q.policy = d.Int(), d.String()
	for n := d.Count(); n > 0 && d.Err == nil; n-- {
		var inv fs.Invocation
		inv.Decode(&d)
		q.call = append(q.call, inv)
	}
	if d.Err == nil && len(q.call) == 0 {
		return errors.New("a call without events")
	}
	return d.Err
}

// offer is what a node says of itself to who would have it run calls.
type offer struct {
	Workers int    `json:"workers"` // calls at once
	CPUs    int    `json:"cpus"`
	HTTP    string `json:"http,omitempty"` // Outbound.policy
	Started int64  `json:"started"`        // ns: another time is another program, perhaps
}

// outcome says how an attempt ended.
type outcome string

const (
	wasDone      outcome = "done"
	wasFailure   outcome = "failed"    // of the function
	wasRefused   outcome = "refused"   // by the metadata: Kind says why
	wasUnfit     outcome = "unfit"     // not made: the node cannot run this version
	wasElsewhere outcome = "elsewhere" // not made, or nobody knows: another node has to
)

// answer is what a node says to a task. To an empty one it says only what it offers.
type answer struct {
	Offer  offer   `json:"offer"`
	Result outcome `json:"result,omitempty"`
	Kind   fs.Kind `json:"kind,omitempty"`
	Error  string  `json:"error,omitempty"`
	Entry  Entry   `json:"entry"` // what the attempt used, printed and did
}

// err is the error that the attempt would have had here.
func (a *answer) err() error {
	cause := errors.New(a.Error)
	switch a.Result {
	case wasDone:
		return nil
	case wasFailure:
		return &functionError{a.Error}
	case wasRefused:
		return fs.E("propose", a.Kind, "", cause)
	}
	return &elsewhereError{err: cause, unfit: a.Result == wasUnfit}
}

// Running is how many calls run here for another node.
func (r *Runner) Running() int { return int(r.running.Load()) }

// Serve makes an attempt of a call for the node that leads, and answers it. An error is that there is no attempt, or nobody knows of one.
func (r *Runner) Serve(ctx context.Context, req []byte) ([]byte, error) {
	a := answer{Offer: offer{Workers: r.o.Workers, CPUs: runtime.NumCPU(), HTTP: r.o.HTTP.impl().Policy(), Started: r.started}}
	if len(req) == 0 {
		return json.Marshal(&a)
	}
	var q task
	if err := q.decode(req); err != nil {
		return nil, fs.E("run function", fs.KindInvalid, "", err)
	}
	r.running.Add(1)
	defer r.running.Add(-1)
	err := r.serve(ctx, &q, &a)
	if ctx.Err() != nil || errors.Is(err, worker.ErrClosed) {
		return nil, fs.Errorf("run function", fs.KindUnavailable, q.trigger.Name, "it was ended: the node stops, or nobody waits any more")
	}
	if err != nil {
		a.Error = err.Error()
	}
	return json.Marshal(&a)
}

// serve makes the attempt. The error says more about a's Result.
func (r *Runner) serve(ctx context.Context, q *task, a *answer) error {
	t := &q.trigger
	a.Result = wasElsewhere
	prog, err := r.program(ctx, t)
	if err != nil {
		if errs := (script.Errors)(nil); errors.As(err, &errs) { // this node is of another release
			a.Result = wasUnfit
		}
		return err
	}
	if len(prog.Spec.HTTP) > 0 && q.policy != r.o.HTTP.impl().Policy() {
		a.Result = wasUnfit
		return errors.New("it lets functions request other URLs than the node that leads")
	}
	if len(prog.Spec.Secrets) > 0 {
		if err := r.o.Secrets.Renew(); err != nil {
			return err
		}
	}
	a.Entry.Time = time.Unix(0, q.started)
	var n reads
	err = r.attempt(n.counting(ctx), t, prog, q.call, &a.Entry, true)
	a.Entry.noteReads(&n)
	var failed *functionError
	var start *worker.StartError
	var elsewhere *elsewhereError
	switch {
	case err == nil:
		a.Result = wasDone
	case errors.As(err, &elsewhere):
	case errors.As(err, &failed):
		a.Result = wasFailure
	case errors.As(err, &start):
	case conflict(err) && !fs.Undecided(err):
		a.Result, a.Kind = wasRefused, fs.KindOf(err)
	}
	return err
}

// take adds what another node says of its attempt.
func (e *Entry) take(x *Entry) {
	e.Wall, e.CPU, e.Memory, e.Read, e.Written, e.Ops, e.Output = x.Wall, x.CPU, x.Memory, x.Read, x.Written, x.Ops, x.Output
	e.Effects, e.ReadNear, e.ReadFar = x.Effects, e.ReadNear+x.ReadNear, e.ReadFar+x.ReadFar
	e.HTTP = append(e.HTTP, x.HTTP[:min(len(x.HTTP), maxCalls-len(e.HTTP))]...)
}

// noteReads adds what an attempt read from disks.
func (e *Entry) noteReads(r *reads) {
	e.ReadNear, e.ReadFar = e.ReadNear+r.near.Load(), e.ReadFar+r.far.Load()
}
