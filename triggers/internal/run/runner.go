package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/internal/calllog"
	"github.com/wakefs/wakefs/triggers/internal/chain"
	"github.com/wakefs/wakefs/triggers/internal/egress"
	"github.com/wakefs/wakefs/triggers/internal/gate"
	"github.com/wakefs/wakefs/triggers/internal/host"
	"github.com/wakefs/wakefs/triggers/internal/registry"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// The limits on repeating a call that both a Runner and the dispatcher go by.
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
func (r *Runner) Attempt(ctx context.Context, t *fs.Trigger, prog *script.Program, call []fs.Invocation, e *calllog.Entry,
	pass *gate.Pass,
) CallEnd {
	err := r.callAndCommit(ctx, t, prog, call, e, pass)
	if err != nil {
		e.Rejected = nil // only a commit rejects
	}
	return EndOf(err)
}

// callAndCommit implements attempt. The error is a *FunctionError if the function failed, a
// *worker.StartError if it was not called, a *FailoverError if the node lost the metadata, and
// otherwise that of the commit.
func (r *Runner) callAndCommit(ctx context.Context, t *fs.Trigger, prog *script.Program, call []fs.Invocation,
	e *calllog.Entry, pass *gate.Pass,
) error {
	began := time.Now()
	h, tx, err := r.call(ctx, t, prog, call, e, pass, r.trial)
	if err != nil {
		return err
	}
	defer CloseView(ctx, h)
	tx.Time = r.o.Clock()
	// Its input must not change, whether it has read that or not.
	if pass != nil && call[0].Event.Step > 0 {
		tx.Pre = append(tx.Pre, pass.Judged...)
	}
	reasons := reasonsOf(e)
	for i := 0; pass != nil && i < len(call); i++ {
		op := &fs.Ack{ID: call[i].ID, Attempt: call[i].Attempt, Version: prog.Spec.Version, NoUndo: prog.Spec.NoHistory}
		op.Step, op.Again = call[i].Event.Step, e.Again
		if i == 0 {
			op.Report = ReportOf(e) // covers the whole call
			op.Sources = h.Sources()
		}
		op.Report.Error = reasons[call[i].ID]
		tx.Ops = append(tx.Ops, op)
	}
	if err := h.Seal(ctx, tx); err != nil {
		h.Abandon(context.WithoutCancel(ctx))
		return &FailoverError{Err: err}
	}
	release, err := h.LockClaims(ctx)
	defer release()
	if err != nil {
		h.Abandon(context.WithoutCancel(ctx))
		return claimFailure(err)
	}
	if err := r.commit(ctx, h, tx, time.Since(began) > LongRun); err != nil {
		r.noteContended(ctx, h, e, err)
		if !fs.Undecided(err) { // otherwise it may still commit; the sweep cleans up if not
			h.Abandon(context.WithoutCancel(ctx))
		}
		return cmp.Or(sizeFailure(h, prog.Spec, err), err)
	}
	return nil
}

// claimRetry is how long a call is postponed if one of its files is in use.
const claimRetry = 5 * time.Second

// claimFailure returns the error of a call that could not claim a file.
func claimFailure(err error) error {
	if inUse, ok := errors.AsType[*host.InUseError](err); ok {
		return &FunctionError{Msg: err.Error(), RetryAfter: claimRetry, Locked: inUse.Path}
	}
	return &FailoverError{Err: err}
}

// maxRebases bounds how often a transaction is proposed again, while harmless changes keep coming.
const maxRebases = 5

// commit proposes the transaction of a call. A short call is simply repeated after any conflict,
// but a long one is spared the harmless ones.
func (r *Runner) commit(ctx context.Context, h *host.Host, tx *fs.Tx, long bool) error {
	// Accepted is enough: the event stays queued until the commit, and a crash keeps both the
	// changes and the Ack, or neither.
	_, err := r.o.Meta.Propose(ctx, tx, fs.Accepted)
	for i := 0; long && i < maxRebases && fs.KindOf(err) == fs.KindConflict; i++ {
		next := h.Rebase(ctx, r.o.Meta, tx)
		if next == nil {
			break
		}
		// As in overtaken, only the first failure counts towards a read view.
		if !r.conflicts(ctx, next.Pre, nil) {
			_, err = r.o.Meta.Propose(ctx, next, fs.Accepted)
		}
	}
	return err
}

// Preview is like attempt, but sends no HTTP request and discards the changes. For a draft, it
// first reads the files that were written.
func (r *Runner) Preview(
	ctx context.Context, t *fs.Trigger, prog *script.Program, call []fs.Invocation, e *calllog.Entry, draft bool,
) error {
	h, _, err := r.call(ctx, t, prog, call, e, nil, true)
	if err == nil {
		if draft {
			calllog.SetPreviewed(e, previewFiles(h, e.Wrote))
		}
		h.Abandon(context.WithoutCancel(ctx))
		CloseView(ctx, h)
	}
	return err
}

// errChangedSinceGate is the conflict of a call that has not seen the files that were admitted.
var errChangedSinceGate = fs.Errorf("call", fs.KindConflict, "", "one of its files has changed as it began")

// call calls the function once in a new transaction, and returns that uncommitted. On error the
// transaction is abandoned. pass is nil unless the call is queued. A dry run sends no HTTP request.
func (r *Runner) call(ctx context.Context, t *fs.Trigger, prog *script.Program, call []fs.Invocation, e *calllog.Entry,
	pass *gate.Pass, dryRun bool,
) (*host.Host, *fs.Tx, error) {
	e.Effects, e.Wrote, e.Again, e.Rejected = nil, nil, false, nil // clear the previous run
	prog, err := r.Runnable(ctx, prog)
	if err != nil {
		return nil, nil, err
	}

	meta := r.o.Meta
	if r.Clustered.Load() {
		meta = clusterMeta{Meta: meta}
	}
	owner, err := registry.PresentOwner(ctx, r.o.Accounts, t.Owner)
	if err != nil {
		return nil, nil, &FailoverError{Err: err}
	}
	t = new(*t)
	t.Owner = owner
	var waited, full atomic.Bool
	noting := client.NoteFullDisks(client.NoteOutages(client.InBackground(ctx), &waited), &full)
	h := host.New(noting, meta, r.o.Stripes, r.o.Clock, t, chain.Extend(chainOf(call), t.Name), call[0].ID)
	h.Writing = r.o.Writing
	h.Account = func(uid uint32) (*fs.Cred, error) {
		cred, _, err := r.o.Accounts.Identity(ctx, uid)
		if err != nil {
			waited.Store(true)
		}
		return cred, err
	}
	h.Confine(prog.Spec)
	h.ServeFiles(prog.Files)
	h.AllowAppends(prog.Spec)
	h.SetEventFiles(filesOf(call))
	if pass != nil {
		h.Admit(call, pass)
		h.OfferState(prog.Spec)
	}
	mode := egress.Live
	if r.trial {
		mode = egress.Trial
	} else if dryRun {
		mode = egress.DryRun
	}
	h.Scope = egress.NewScope(r.o.HTTP.impl(), r.o.Secrets.impl(), prog.Spec, t.Owner.UID, call, mode)
	h.Scope.MaxSilence = time.Duration(t.Budget.Wall) / 2
	// A call sees the changes of this node's earlier calls before they are durable. If a crash took
	// one back after a request had acted on it, no function could keep track of what it has sent.
	// The changes of other sessions are committed before it sees them.
	h.Scope.Sync = func(ctx context.Context) error {
		err := meta.Sync(ctx)
		if err != nil && ctx.Err() == nil {
			waited.Store(true)
		}
		return err
	}
	redact := func(text string) string { return h.Redactor().Redact(text) }
	rejected := &rejections{call: call, redact: redact, reasons: map[int]string{}}
	problems := r.ownProblems(ctx, t, redact, dryRun)
	out, err := r.invoke(ctx, t, prog, call, &LiveHost{Host: h, rejections: rejected, ownProblems: problems})
	said, unstored := r.storeProblems(ctx, t, problems)
	err = cmp.Or(err, unstored)
	v := h.Redactor()
	if refusal := h.Refusal(); refusal != nil && !out.Failed() && len(prog.Spec.Run) > 0 {
		out.Output += "wakefs: " + refusal.Error() + "\n" // a program may have overlooked it
	}
	out.Reason, out.Output = v.Redact(out.Reason), v.Redact(out.Output)
	if said != "" && out.Output != "" && !strings.HasSuffix(out.Output, "\n") {
		out.Output += "\n"
	}
	out.Output += said
	if h.AsksAgain() && !out.Failed() && prog.Spec.Batch > 0 {
		out.Result, out.Permanent = worker.Failed, true
		out.Reason = "c.Again continues a single event, so it needs Handle instead of //wake:batch and HandleBatch"
	}
	if h.AsksAgain() && !out.Failed() && FailureOf(prog.Spec, &call[0]) != "" {
		out.Result = worker.Failed
		out.Reason = "c.Again cannot continue an event that has failed for good"
	}
	if why := rejected.whyInvalid(h.AsksAgain() && !out.Failed()); why != "" {
		out.Result, out.Permanent, out.RetryAfter = worker.Failed, true, 0
		out.Reason = v.Redact(why)
	}
	NoteOutcome(e, &out)
	noteHTTP(e, h.Requests(), v)
	noteTCP(e, h.Connections(), v)
	if met := h.Obstacle(); err == nil && met != nil {
		met.Path = v.Redact(met.Path)
		err = &FunctionError{Msg: met.Reason().Text(), RetryAfter: claimRetry, Obstacle: met}
	}
	if err == nil && h.RefusedClaim() != nil { // whatever the function has made of it
		err = claimFailure(h.RefusedClaim())
	}
	if broken := h.HalfDone(); broken != nil && !out.Failed() { // likewise
		out.Result = worker.Failed
		out.Reason = v.Redact(broken.Error())
	}
	if err == nil && out.Failed() {
		if h.Refusal() != nil { // the function saw only "permission denied"
			out.Reason += "\n" + v.Redact(h.Refusal().Error())
		}
		out.Reason += v.Redact(explainConnections(h.Connections(), out.Reason))
		reads := h.Tx().Pre
		out.Reason += v.Redact(suggestNeeds(prog.Spec, call, pass, reads, &out))
		failure := &FunctionError{
			Msg: out.Reason, Permanent: out.Permanent, Unfit: out.Unfit, RetryAfter: out.RetryAfter,
			Outage: outageBehind(&out, &h.Scope),
		}
		err = failure
		if refused := refusal(h, prog.Spec); refused != nil {
			err = refused
		} else if view, ok := h.View().(*monitoredView); ok && view.lost {
			err = &FailoverError{Err: fmt.Errorf("the metadata service did not respond: %w", err)}
		} else if full.Load() && !dryRun {
			err = errDisksFull
		} else if waited.Load() && !dryRun { // the wait has probably used up its wall budget
			err = &FailoverError{Err: fmt.Errorf("it had to wait for unreachable nodes: %w", err)}
		} else if !pass.Covers(reads) {
			err = errChangedSinceGate
		} else if !dryRun && e.Conflicts < MaxConflicts && r.conflicted(ctx, h, &out) {
			err = blameConflict(failure, h)
		}
	}
	if err != nil {
		r.noteContended(ctx, h, e, err)
		h.Abandon(context.WithoutCancel(ctx))
		CloseView(ctx, h)
		return nil, nil, err
	}
	tx, err := h.Fold(ctx)
	if err != nil && full.Load() && !dryRun {
		err = errDisksFull
	} else if err != nil {
		err = storeFailure(err, waited.Load())
	} else {
		err = refusal(h, prog.Spec)
	}
	if err != nil {
		h.Abandon(context.WithoutCancel(ctx))
		CloseView(ctx, h)
		return nil, nil, err
	}
	if !pass.Covers(tx.Pre) {
		h.Abandon(context.WithoutCancel(ctx))
		CloseView(ctx, h)
		return nil, nil, errChangedSinceGate
	}
	if err := h.CheckStored(ctx, tx); err != nil {
		CloseView(ctx, h) // the sweep finds the rest of its shards
		return nil, nil, &FailoverError{Err: err}
	}
	e.Effects, e.Wrote, e.Again = effects(tx), h.Wrote(v.Redact), h.AsksAgain()
	e.Rejected = rejected.list(prog.Spec)
	for i := range e.Effects {
		e.Effects[i] = v.Redact(e.Effects[i])
	}
	return h, tx, nil
}

// storeFailure returns the error of a call whose results the disks have not taken. waited says that
// nodes were unreachable.
func storeFailure(err error, waited bool) error {
	err = fmt.Errorf("cannot store its results: %w", err)
	if waited {
		return &FailoverError{Err: err}
	}
	return &FunctionError{Msg: err.Error()}
}

// invoke runs the function in a worker. If the call is queued, it ends with a conflict as soon as
// it is found unable to commit.
func (r *Runner) invoke(ctx context.Context, t *fs.Trigger, prog *script.Program, call []fs.Invocation,
	l *LiveHost,
) (worker.Outcome, error) {
	l.id = call[0].ID
	l.RunsAs = t.Owner
	l.usageReader = r.usageReader(ctx, t, prog.Spec)
	l.failure = FailureOf(prog.Spec, &call[0])
	l.checkProgram = func(file string) error {
		if r.trial { // it runs as root, on the files of its user
			return nil
		}
		return CheckProgramFile(ctx, l.View(), t.Owner.UID, file)
	}
	l.attention = func() ([]wake.Problem, error) { return r.attention(ctx, prog.Spec, t.Owner.UID) }
	if l.id != 0 { // previews and trials have no invocation
		var stop func()
		ctx, stop = r.follow(ctx, l, call)
		defer stop()
	}
	out, err := r.o.Pool.InvokeBatch(ctx, prog, eventsOf(call), int(call[0].Attempt)+1, budgetOf(&t.Budget), l)
	if (err != nil || out.Failed()) && context.Cause(ctx) == errOvertaken {
		err = fs.E("call", fs.KindConflict, "", errOvertaken)
	}
	return out, err
}

// conflicted reports whether something that a failed call read has changed since. That may have
// caused the failure: a listed file can be gone when it is opened.
func (r *Runner) conflicted(ctx context.Context, h *host.Host, out *worker.Outcome) bool {
	if out.Result != worker.Failed && out.Result != worker.Panicked {
		return false
	}
	if usedNetwork(h) && (h.Outage() != nil || out.RetryAfter > 0) {
		return false // its server needs time, whatever has changed
	}

	tx := h.Tx()
	return r.conflicts(ctx, tx.Pre, tx.Chain)
}

func usedNetwork(h *host.Host) bool { return len(h.Requests()) > 0 || len(h.Connections()) > 0 }

// blameConflict returns the error of a failed call whose reads have changed. If the call has used
// the network, a server may be the cause just as well, so it remains a failure; see EndSuspected.
func blameConflict(failure *FunctionError, h *host.Host) error {
	if usedNetwork(h) {
		failure.conflicted = true
		return failure
	}
	return fs.Errorf("call", fs.KindConflict, "", "its reads conflicted with another change: %w", failure)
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
