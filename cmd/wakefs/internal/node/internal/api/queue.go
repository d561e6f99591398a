package api

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/triggers/deploy"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
)

// maxDead is how many dead letters are listed at once.
const maxDead = 1000

func (h *triggerHandlers) triggerDead(ctx context.Context, q admin.FunctionRequest) (admin.List[admin.Invocation], error) {
	read := func(after fs.InvocationID, n int) ([]fs.Invocation, error) {
		return h.session.DeadLetters(ctx, q.Trigger, after, n)
	}
	list, _, err := pageOfEvents(q.After, maxDead, read, func(*admin.Invocation) bool { return true })
	return list, err
}

func invocations(list []fs.Invocation) (out admin.List[admin.Invocation]) {
	for _, inv := range list {
		out = append(out, admin.Invocation{Invocation: inv})
	}
	return out
}

func (h *triggerHandlers) triggerRequeue(ctx context.Context, q admin.RequeueRequest) (total uint64, err error) {
	// the dead letters of a removed function can still be dropped
	_, findErr := h.findSaved(ctx, q.Trigger)
	if findErr != nil && !q.Drop {
		return 0, findErr
	}
	switch {
	case len(q.IDs) > 0:
		total, err = h.requeueSome(ctx, q)
	case q.Waiting && q.Drop:
		total, err = h.dropWaiting(ctx, q.Trigger)
	default:
		total, err = h.requeueDead(ctx, q)
	}
	if err == nil && total == 0 {
		err = findErr
	}
	if q.Drop {
		h.dispatcher().Forget(q.Trigger)
		return total, err
	}

	h.dispatcher().Requeued(q.Trigger)
	if err == nil {
		total += uint64(h.dispatcher().EndPostponements(q.Trigger, q.IDs))
	}
	return total, err
}

// dropWaiting discards a function's waiting events, and ends its passes. It returns how many events
// that was, or would have become.
func (h *triggerHandlers) dropWaiting(ctx context.Context, name string) (total uint64, err error) {
	ended, err := h.dispatcher().CancelPasses(ctx, name, "")
	if err != nil {
		return 0, err
	}

	total, err = registry.SkipWaiting(ctx, h.session, name, h.clock)
	for _, p := range ended {
		total += p.Canceled
	}
	return total, err
}

func (h *triggerHandlers) requeueSome(ctx context.Context, q admin.RequeueRequest) (uint64, error) {
	for _, id := range q.IDs {
		inv, err := h.session.Invocation(ctx, id)
		if err == nil && inv.Trigger != q.Trigger {
			err = fs.KindNotFound
		}
		if fs.KindOf(err) == fs.KindNotFound {
			return 0, fs.Errorf("function", fs.KindNotFound, q.Trigger,
				"the function has no event %d; see `wakefs function dead` and `wakefs function waiting`", id)
		}
		if err != nil {
			return 0, err
		}
		if inv.Lost() && !q.Drop {
			return 0, fs.Errorf("function", fs.KindInvalid, q.Trigger,
				"event %d cannot be retried: %s. Put that file back to run it, and end the alarm with `%s`",
				id, inv.Error, admin.CommandLine("function", "drop", q.Trigger, fmt.Sprint(id)))
		}
		if !inv.Dead && !q.Drop && !h.isPostponed(&inv) {
			return 0, fs.Errorf("function", fs.KindNotFound, q.Trigger,
				"event %d is still queued, and is not postponed, so it needs no retry; see `wakefs function waiting`", id)
		}
	}

	h.reported.retried(q.Trigger, q.IDs...)
	res, err := h.propose(ctx, &fs.Requeue{IDs: q.IDs, Drop: q.Drop, Skip: fs.SkipByPerson})
	return res.ID, err
}

func (h *triggerHandlers) isPostponed(inv *fs.Invocation) bool {
	waits := h.dispatcher().WaitsOf(inv)
	return !waits[len(waits)-1].Until.IsZero()
}

// requeueDead drops or retries a function's dead letters. A retry omits unfinished files: whoever
// retries after an outage has not decided to take half a file.
func (h *triggerHandlers) requeueDead(ctx context.Context, q admin.RequeueRequest) (total uint64, err error) {
	for after := fs.InvocationID(0); ; {
		dead, err := h.session.DeadLetters(ctx, q.Trigger, after, maxDead)
		if err != nil || len(dead) == 0 {
			return total, err
		}
		after = dead[len(dead)-1].ID

		op := &fs.Requeue{Drop: q.Drop, Skip: fs.SkipByPerson}
		for _, letter := range invocations(dead) {
			if q.Drop || !letter.Unfinished() {
				op.IDs = append(op.IDs, letter.ID)
			}
			if !letter.Unfinished() && !letter.Lost() {
				h.reported.retried(letter.Trigger, letter.ID)
			}
		}
		if len(op.IDs) == 0 {
			continue
		}

		res, err := h.propose(ctx, op)
		total += res.ID
		if err != nil || len(dead) < maxDead {
			return total, err
		}
	}
}

func (h *triggerHandlers) triggerWaiting(ctx context.Context, q admin.WaitingRequest) (admin.Waiting, error) {
	var l admin.Waiting
	if q.Trigger != "" {
		t, err := h.find(ctx, q.Trigger)
		if err != nil {
			return l, err
		}
		l.Total = t.Stats.Backlog + h.unqueued(ctx, t.Name)
	} else {
		list, err := h.functions(ctx)
		if err != nil {
			return l, err
		}
		for i := range list {
			l.Total += list[i].Stats.Backlog + h.unqueued(ctx, list[i].Name)
		}
	}

	read := func(after fs.InvocationID, n int) ([]fs.Invocation, error) {
		return h.session.Waiting(ctx, q.Trigger, after, n, false)
	}
	var err error
	if q.File != "" {
		if read, err = h.readerOfFile(ctx, &q); err != nil {
			return l, err
		}
	}

	d := h.dispatcher()
	underway := d.Underway()
	l.Unrunnable = make(map[string]string)
	describe := func(inv *admin.Invocation) (keep bool) {
		if registry.IsWatch(inv.Trigger) {
			return false
		}
		if u, ok := underway[inv.ID]; ok {
			inv.Since, inv.Node, inv.Output = time.Unix(0, u.Since), u.Node, u.Output
		} else {
			inv.SetWaits(d.WaitsOf(&inv.Invocation))
		}
		if _, known := l.Unrunnable[inv.Trigger]; !known {
			l.Unrunnable[inv.Trigger] = h.unrunnable(inv.Trigger)
		}
		return true
	}

	l.Invocations, l.Next, err = pageOfEvents(q.After, min(max(q.Limit, 1), maxWaiting), read, describe)
	maps.DeleteFunc(l.Unrunnable, func(_, why string) bool { return why == "" })
	return l, err
}

// unqueued returns how many files a function's passes have yet to queue.
func (h *triggerHandlers) unqueued(ctx context.Context, name string) (n uint64) {
	passes, _ := h.dispatcher().Passes(ctx, name) // the Feeder logs a failure to read them
	for _, p := range passes {
		n += p.Unqueued
	}
	return n
}

// unrunnable returns why no node can run a function, or "".
func (h *triggerHandlers) unrunnable(name string) string {
	return wait.Find(h.dispatcher().Waits(name), wait.Grant).Detail
}

func (h *triggerHandlers) triggerCancel(ctx context.Context, q admin.CancelRequest) (int, error) {
	if _, err := h.find(ctx, q.Trigger); err != nil {
		return 0, err
	}
	return h.dispatcher().Cancel(ctx, q.Trigger, q.IDs)
}

func (h *triggerHandlers) cancelPasses(ctx context.Context, q admin.CancelPassesRequest) (admin.List[funcapi.PassProgress], error) {
	t, err := h.findSaved(ctx, q.Trigger)
	if err != nil {
		return nil, err
	}

	ended, err := h.dispatcher().CancelPasses(ctx, q.Trigger, filesOf(&t, q.Over))
	if err == nil && len(ended) == 0 && q.Over != "" {
		err = fs.Errorf("function", fs.KindNotFound, q.Trigger,
			"the function has no pass over %q; see `wakefs function list`", q.Over)
	}
	return ended, err
}

// maxWaiting bounds the invocations in one response.
const maxWaiting = 10_000

// triggerWait returns when the functions are idle, and every mount shows their results.
func (h *triggerHandlers) triggerWait(ctx context.Context, q admin.WaitRequest) (end admin.WaitEnd, err error) {
	began := h.reported.now()
	if err := h.dispatcher().ReviewUnfinished(ctx); err != nil {
		return end, err
	}
	// A person may just have retried or dismissed what an event waits for.
	if err := h.dispatcher().ReviewStages(ctx, math.MaxInt); err != nil {
		return end, err
	}
	if err := h.awaitIdle(ctx, q, &end); err != nil {
		return end, err
	}
	if err := h.awaitCaches(ctx); err != nil || q.File != "" {
		return end, err
	}

	list, err := h.functions(ctx)
	if err != nil {
		return end, err
	}
	h.reported.keepOnly(list)
	for i := 0; i < len(list) && err == nil; i++ {
		if t := &list[i]; q.Trigger == "" || t.Name == q.Trigger {
			err = h.addFailures(ctx, &end, t, began)
		}
	}
	return end, err
}

// awaitIdle polls at intervals of a fiftieth of the time that it has waited, within these bounds.
const waitEvery, maxWaitEvery = 20 * time.Millisecond, 250 * time.Millisecond

// awaitIdle returns when two consecutive polls find no work. One is not enough, because a
// function's output may wake another function. It leaves the blocked events in end.
func (h *triggerHandlers) awaitIdle(ctx context.Context, q admin.WaitRequest, end *admin.WaitEnd) (err error) {
	ctx, cancel := context.WithTimeout(ctx, q.Timeout)
	defer cancel()
	var busy string
	closing, begun := closingFiles{}, time.Now()
	for idle := 0; idle < 2; {
		var now string
		*end = admin.WaitEnd{}
		now, err = h.busyWith(ctx, &q, closing, end)
		if err == nil && now == "" && end.Blocked > 0 { // the next poll must not find an outdated reason
			err = h.dispatcher().ReviewStages(ctx, math.MaxInt)
		}
		// A timeout names the last work, also if it interrupts a poll or follows an idle one.
		if now != "" && (err == nil || busy == "") {
			busy = now
		}
		if err == nil {
			pause := waitEvery
			if now == "" {
				idle++
			} else {
				idle, pause = 0, min(max(time.Since(begun)/50, waitEvery), maxWaitEvery)
			}
			if err = fs.Sleep(ctx, pause); err == nil {
				continue
			}
		}
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return fs.Errorf("function wait", fs.KindTimeout, "", "still busy after %v: %s", q.Timeout, busy)
		}
		return err
	}
	return nil
}

// busyWith describes the remaining work, or returns "" if there is none. It adds the events of a
// function to end instead if all of them are blocked.
func (h *triggerHandlers) busyWith(ctx context.Context, q *admin.WaitRequest, closing closingFiles, end *admin.WaitEnd,
) (string, error) {
	name, file := q.Trigger, string(q.File)
	if err := h.deployer().Settled(ctx); err != nil {
		return "scripts in " + deploy.Dir, err
	}
	if name != "" {
		t, err := h.find(ctx, name)
		if err != nil {
			return "", err
		}
		if registry.IsMissing(&t) {
			return "", errMissing("function wait", name)
		}
	}
	held, err := h.held() // first, because a release turns one of these into an event
	if err != nil {
		return "", err
	}
	held = slices.DeleteFunc(held, func(f meta.HeldFile) bool {
		return file != "" && f.Path != file && !strings.HasPrefix(f.Path, file+"/")
	})
	list, err := registry.Present(ctx, h.session, h.accounts)
	if err != nil {
		return "", err
	}
	var busy []string
	for i := range list {
		t := &list[i]
		if name != "" && t.Name != name || functionState(t) != admin.StateLive {
			continue
		}
		if p := closing.awaited(t, held); p != "" {
			busy = append(busy, fmt.Sprintf("%q is being closed for %s", p, t.Name))
		}
		if file != "" {
			continue
		}
		passes, err := h.dispatcher().Passes(ctx, t.Name)
		if err != nil {
			return "", err
		}
		blocked := false
		if t.Stats.Backlog > 0 && h.dispatcher().AwaitsStage(t.Name) { // reading the queue is costly
			if blocked, err = h.addBlocked(ctx, end, t.Name, list); err != nil {
				return "", err
			}
		}
		for i := range passes {
			if !blocked || passes[i].Walking {
				busy = append(busy, fmt.Sprintf("a pass of %s (%s)", t.Name, admin.PassText(&passes[i])))
			}
		}
		if t.Stats.Backlog > 0 && !blocked {
			why, err := h.whyBusy(ctx, t.Name)
			if err != nil {
				return "", err
			}
			busy = append(busy, english.Plural(int(t.Stats.Backlog), "event", "")+" of "+t.Name+why)
		}
	}
	return strings.Join(busy, ", "), nil
}

// explainsWithin is how long before its timeout a wait begins to look for the reasons.
const explainsWithin = 10 * time.Second

// whyBusy returns what a function's events wait for, in parentheses, or "" if the oldest is
// running. Only a timeout shows that, and finding it for each poll would slow the calls by a tenth.
func (h *triggerHandlers) whyBusy(ctx context.Context, name string) (string, error) {
	if end, ok := ctx.Deadline(); ok && time.Until(end) > explainsWithin {
		return "", nil
	}

	d := h.dispatcher()
	if w := wait.Find(d.Waits(name), wait.Grant, wait.Outage); w.Cause != "" {
		return " (" + w.Text() + ")", nil
	}

	oldest, err := h.session.Waiting(ctx, name, 0, 1, false)
	if err != nil || len(oldest) == 0 {
		return "", err
	}
	if _, running := d.Underway()[oldest[0].ID]; running {
		return "", nil
	}
	why, _, _ := strings.Cut(d.WaitsOf(&oldest[0])[0].Text(), "\n")
	return " (" + string(funcapi.AppendPrintable(nil, []byte(why))) + ")", nil
}
