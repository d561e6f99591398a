package triggers

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/egress"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// Runner makes attempts of calls on a node: it runs the function in one of the node's workers, on a private view of the file system, and
// proposes what it did. The node that leads has one of its own, and asks those of the others, see Serve. It is safe for concurrent use.
type Runner struct {
	o        Options
	trial    bool // of Try: there is no node
	programs programs
	started  int64        // ns
	running  atomic.Int64 // calls that others asked for
	company  atomic.Bool  // other nodes may take the lead while a call runs
}

// NewRunner returns the Runner of a node, for others. Of the options it takes Meta, Stripes, Pool, Clock, Workers, HTTP and Secrets.
func NewRunner(o Options) *Runner {
	o.setDefaults()
	o.Meta = distant{o.Meta, true}
	return &Runner{o: o, started: o.Clock()}
}

// functionError is a failure of the function itself.
type functionError struct{ msg string }

func (e *functionError) Error() string { return e.msg }

// attempt calls the function once and commits what it did, together with the acknowledgement of the events unless ack is
// false. e takes what the attempt used and printed. An error of the function is a *functionError, a *worker.StartError says that it was not
// called, an *elsewhereError that the node has lost touch with the metadata, any other is of the commit.
func (r *Runner) attempt(ctx context.Context, t *fs.Trigger, prog *script.Program, call []fs.Invocation, e *Entry, ack bool) error {
	h, tx, err := r.call(ctx, t, prog, call, e, r.trial)
	if err != nil {
		return err
	}
	defer h.forget()
	tx.Time = r.o.Clock()
	for i := 0; ack && i < len(call); i++ {
		op := &fs.Ack{ID: call[i].ID, Attempt: call[i].Attempt}
		if i == 0 {
			op.Report = e.report() // of the whole call
		}
		tx.Ops = append(tx.Ops, op)
	}
	// Accepted is enough: until the commit the event is still queued, and after a crash both are
	// there or neither.
	if _, err := r.o.Meta.Propose(ctx, tx, fs.Accepted); err != nil {
		if !fs.Undecided(err) { // else it may be committed yet; the sweep finds what is not
			h.abandon(context.WithoutCancel(ctx))
		}
		return err
	}
	return nil
}

// call calls the function once, on a private view, and returns what it did there. With an error the view is abandoned. With hold no HTTP
// request is sent.
func (r *Runner) call(ctx context.Context, t *fs.Trigger, prog *script.Program, call []fs.Invocation, e *Entry, hold bool) (*host, *fs.Tx, error) {
	e.Effects = nil // of a run before
	chain := chainOf(call)
	meta := r.o.Meta
	if r.company.Load() {
		meta = distant{Meta: meta}
	}
	h := newHost(ctx, meta, r.o.Stripes, r.o.Clock, t, append(chain[:len(chain):len(chain)], t.Name))
	mode := egress.Live
	if r.trial {
		mode = egress.Trial
	} else if hold {
		mode = egress.DryRun
	}
	h.Scope = egress.NewScope(r.o.HTTP.impl(), r.o.Secrets.impl(), prog.Spec, t.Owner.UID, call, mode)
	out, err := r.o.Pool.InvokeBatch(ctx, prog, eventsOf(call), int(call[0].Attempt)+1, budgetOf(&t.Budget), h)
	v := h.Redactor()
	out.Reason, out.Output = v.Redact(out.Reason), v.Redact(out.Output)
	e.note(&out)
	e.noteHTTP(h.Requests(), v)
	if err == nil && out.Failed() {
		if h.paths.refused != nil { // the function was told no more than "permission denied"
			out.Reason += "\n" + v.Redact(h.paths.refused.Error())
		}
		err = &functionError{out.Reason}
		if view, ok := h.spec.(*touchy); ok && view.lost {
			err = &elsewhereError{err: fmt.Errorf("the metadata did not answer: %w", err)}
		} else if !hold && e.Conflicts < maxConflicts && r.overtaken(ctx, h, &out) {
			err = fs.Errorf("call", fs.KindConflict, "", "what it had read was changed meanwhile: %w", err)
		}
	}
	if err != nil {
		h.abandon(context.WithoutCancel(ctx))
		h.forget()
		return nil, nil, err
	}
	tx := h.tx()
	e.Effects = effects(tx)
	for i := range e.Effects {
		e.Effects[i] = v.Redact(e.Effects[i])
	}
	return h, tx, nil
}

// overtaken tells whether something that a failed call had read is not so any more. Then it may have failed over that: a file that was listed can be gone
// when it is opened. One that has sent requests is not repeated for it.
func (r *Runner) overtaken(ctx context.Context, h *host, out *worker.Outcome) bool {
	if len(h.Requests()) > 0 || out.Result != worker.Failed && out.Result != worker.Panicked {
		return false
	}
	tx := h.tx()
	_, err := r.o.Meta.Propose(ctx, &fs.Tx{Time: r.o.Clock(), Pre: tx.Pre, Chain: tx.Chain}, fs.Accepted)
	return fs.KindOf(err) == fs.KindConflict
}

// tx returns what was seen and done on the view. That may be of a moment that has passed, and the Tx count as of it. But what the disks had then may be gone:
// if something could not be read, the Tx is of now, with nothing but the preconditions that hold for everybody.
func (h *host) tx() *fs.Tx {
	tx := h.spec.Tx()
	if h.unread {
		tx.Pre = slices.DeleteFunc(tx.Pre, func(p fs.Pre) bool { return p.Kind > fs.PreEntry })
	}
	return tx
}

// forget lets go of a view. Nobody waits for another node to do so.
func (h *host) forget() {
	if view, ok := h.spec.(*touchy); !ok || !view.far {
		_ = h.spec.Close(h.ctx)
		return
	}
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		_ = h.spec.Close(ctx) // the oldest views make room when there are too many
	}()
}

// program returns the compiled live version of a trigger.
func (r *Runner) program(ctx context.Context, t *fs.Trigger) (*script.Program, error) {
	return r.programs.get(version{t.Name, t.Version}, time.Now(), func() (*script.Program, error) {
		src, err := r.o.Meta.TriggerSource(ctx, t.Name, t.Version)
		if err != nil {
			return nil, err
		}
		return script.Load(t.Name, src)
	})
}

func eventOf(e *fs.Event) wake.Event {
	name := ""
	if e.Path != "" {
		name = path.Base(e.Path)
	}
	return wake.Event{
		Type: wake.EventType(e.Type.String()), Path: e.Path, OldPath: e.OldPath, Name: name,
		Ino: uint64(e.Ino), Version: uint64(e.Version), Size: e.Size, UID: e.UID, GID: e.GID,
		Time: time.Unix(0, e.Time), Chain: e.Chain,
	}
}

func budgetOf(b *fs.Budget) wake.Budget {
	return wake.Budget{CPU: time.Duration(b.CPU), Wall: time.Duration(b.Wall), Memory: b.Memory, Read: b.Read, Write: b.Write, Ops: b.Ops}
}

// maxEffects is how many effects an entry of the log names.
const maxEffects = 20

// effects says in words what a Tx does.
func effects(tx *fs.Tx) []string {
	var out []string
	for _, op := range tx.Ops {
		var s string
		switch o := op.(type) {
		case *fs.Create:
			s = "create " + o.Name
		case *fs.Commit:
			n := int64(0)
			for i := range o.Extents {
				n += o.Extents[i].Len
			}
			if n == 0 {
				continue
			}
			s = fmt.Sprintf("write %d bytes", n)
		case *fs.Unlink:
			s = "remove " + o.Name
		case *fs.Rename:
			s = "rename " + o.Name + " " + o.NewName
		case *fs.Link:
			s = "link " + o.Name
		case *fs.SetXattr:
			s = "setxattr " + o.Name
		default:
			s = strings.ToLower(strings.TrimPrefix(fmt.Sprintf("%T", op), "*fs."))
		}
		if len(out) == maxEffects {
			return append(out, fmt.Sprintf("and %d more operations", len(tx.Ops)-maxEffects))
		}
		out = append(out, s)
	}
	return out
}

// report is what the metadata keeps of an attempt.
func (e *Entry) report() fs.Report {
	return fs.Report{
		Started: e.Time.UnixNano(), Wall: int64(e.Wall), CPU: int64(e.CPU), Memory: e.Memory, Read: e.Read, Written: e.Written, Ops: e.Ops,
	}
}

// note takes over what an attempt used and printed.
func (e *Entry) note(o *worker.Outcome) {
	e.Wall, e.CPU, e.Memory, e.Read, e.Written, e.Ops, e.Output = o.Wall, o.CPU, o.Memory, o.Read, o.Written, o.Ops, o.Output
}
