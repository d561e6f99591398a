package run

import (
	"context"
	"fmt"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/funcapi/chain"
	"github.com/wakefs/wakefs/triggers/run/gate"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// The limits on repeating a call that both a Runner and package retry go by.
const (
	MaxConflicts = 50              // conflicts after which the attempt counts as failed
	LongRun      = 2 * time.Second // a run that takes longer is expensive to repeat
)

// A Runner executes attempts of calls on one node. It runs the function in a worker, inside an
// optimistic transaction, and commits the changes. The Dispatcher has its own Runner and reaches
// those of other nodes through Serve. A Runner is safe for concurrent use.
type Runner struct {
	o           *Options
	trial       bool // set by Try: there is no node
	programs    programs
	executables programs     // the compiled ones that this node has run; see runnable
	started     int64        // ns
	running     atomic.Int64 // calls from other nodes
	Clustered   atomic.Bool  // leadership may move during a call
	live        liveHosts
	// waiting, if not nil, is told when a call begins and ends a wait for the network.
	waiting func(call fs.InvocationID, on bool)
}

// NewRunner returns a Runner that serves calls from the leader.
func NewRunner(o Options) *Runner {
	SetDefaults(&o)
	o.Meta = clusterMeta{o.Meta, true}
	return &Runner{o: &o, started: o.Clock()}
}

// NewLocal returns the Runner of a dispatcher, which shares the options with it.
func NewLocal(o *Options, waiting func(call fs.InvocationID, on bool)) *Runner {
	return &Runner{o: o, waiting: waiting}
}

// Attempt calls the function once and commits its changes, together with the acknowledgement of the
// events if it has a pass. It records usage and output in e.
func (r *Runner) Attempt(ctx context.Context, t *fs.Trigger, prog *script.Program, call []fs.Invocation, e *funcapi.Entry,
	pass *gate.Pass,
) CallEnd {
	a := &attempt{runner: r, trigger: t, prog: prog, call: call, entry: e, pass: pass, dryRun: r.trial}
	defer a.cleanUp(ctx)

	end := a.run(ctx)
	if end.Kind == EndDone && a.overlap.path != "" {
		end = a.judgeOverlap(ctx)
	}
	if end.Kind == EndDone {
		end = a.commit(ctx)
	}
	if end.Kind != EndDone {
		e.Rejected = nil // only a commit rejects
		a.noteContended(ctx, end)
	}
	return end
}

// Preview is like Attempt, but sends no HTTP request and discards the changes. For a draft, it
// first reads the files that were written.
func (r *Runner) Preview(
	ctx context.Context, t *fs.Trigger, prog *script.Program, call []fs.Invocation, e *funcapi.Entry, draft bool,
) CallEnd {
	a := &attempt{runner: r, trigger: t, prog: prog, call: call, entry: e, dryRun: true}
	defer a.cleanUp(ctx)

	end := a.run(ctx)
	if end.Kind == EndDone && draft {
		e.Previewed = previewFiles(a.host, e.Wrote)
	}
	return end
}

// CloseView ends the transaction. It does not wait for a remote leader.
func CloseView(ctx context.Context, h *host.Host) {
	if view, ok := h.View().(*monitoredView); !ok || !view.remote {
		_ = h.View().Close(ctx)
		return
	}
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		_ = h.View().Close(ctx) // if this fails, the leader evicts the view eventually
	}()
}

// Program returns the compiled live version of a trigger.
func (r *Runner) Program(ctx context.Context, t *fs.Trigger) (*script.Program, error) {
	return r.programs.get(version{t.Name, t.Version}, time.Now(), func() (*script.Program, error) {
		src, err := r.o.Meta.TriggerSource(ctx, t.Name, t.Version)
		if err != nil {
			return nil, err
		}
		return script.Load(t.Name, src)
	})
}

func EventOf(e *fs.Event) wake.Event {
	name := ""
	if e.Path != "" {
		name = path.Base(e.Path)
	}
	return wake.Event{
		Type: wake.EventType(e.Type.String()), Path: e.Path, OldPath: e.OldPath, Name: name,
		Ino: uint64(e.Ino), Version: uint64(e.Version), Size: e.Size, UID: e.UID, GID: e.GID,
		Time: time.Unix(0, e.Time), Chain: chain.Names(e.Chain),
	}
}

// filesOf returns the paths of the files that a call's events are about.
func filesOf(call []fs.Invocation) (paths []string) {
	for i := range call {
		if e := &call[i].Event; e.Path != "" && e.Type != fs.EventRemove {
			paths = append(paths, e.Path)
		}
	}
	return paths
}

func budgetOf(b *fs.Budget) wake.Budget {
	return wake.Budget{
		CPU: time.Duration(b.CPU), Wall: time.Duration(b.Wall), Memory: b.Memory, Read: b.Read, Write: b.Write, Ops: b.Ops,
	}
}

// maxEffects is how many effects a log entry lists.
const maxEffects = 20

// effects describes the operations of a Tx.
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
		case *fs.Clone:
			s = fmt.Sprintf("write %d bytes", o.Len)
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

// eventsOf returns the events that the function receives.
func eventsOf(call []fs.Invocation) []wake.Event {
	events := make([]wake.Event, len(call))
	for i := range call {
		events[i] = EventOf(&call[i].Event)
	}
	return events
}

// chainOf returns the longest chain among a call's events. The events that the call causes continue
// it.
func chainOf(call []fs.Invocation) []string {
	var longest []string
	for i := range call {
		if c := chain.Names(call[i].Event.Chain); len(c) > len(longest) {
			longest = c
		}
	}
	return longest
}
