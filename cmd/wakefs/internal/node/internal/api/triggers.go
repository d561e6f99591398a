package api

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/activity"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/diagnosis"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/grants"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/triggers/calllog"
	"github.com/wakefs/wakefs/triggers/deploy"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch"
	"github.com/wakefs/wakefs/triggers/install"
	"github.com/wakefs/wakefs/triggers/run/egress"
	"github.com/wakefs/wakefs/triggers/script"
)

// triggerHandlers serve `wakefs function`. They run on the leader.
type triggerHandlers struct {
	session    fs.Meta
	accounts   registry.Accounts
	files      *client.Client
	output     *calllog.Log
	logs       *logHandlers
	activity   *activity.Record
	dispatcher func() *dispatch.Dispatcher
	deployer   func() *deploy.Deployer
	held       func() ([]meta.HeldFile, error)
	clock      func() int64
	installer  install.Installer // as root
	installing *nameLocks
	staged     *stagedBuilds
	secrets    func() *egress.Secrets
	grants     *grants.Store
	leading    func() bool

	awaitCaches func(context.Context) error // see meta.Node.AwaitCaches
	inheritance *inheritance
	recalls     *recallCache
	reported    *reportedLetters
	strayNotes  func(trigger string, limit int) (map[string][]byte, error)

	rejectionsStand func(trigger string) (bool, error) // see meta.Node.RejectionsStand

	eventsAt func(ctx context.Context, path string) ([]fs.Invocation, error) // see meta.Node.EventsAt
}

// functions returns all registrations except watches. One that has never been live gets the owner
// of its script.
func (h *triggerHandlers) functions(ctx context.Context) ([]fs.Trigger, error) {
	list, err := registry.Present(ctx, h.session, h.accounts)
	list = slices.DeleteFunc(list, func(t fs.Trigger) bool { return registry.IsWatch(t.Name) && t.Source == 0 })
	for i := range list {
		if t := &list[i]; t.Version == "" && t.Source != 0 {
			if a, err := h.session.GetAttr(ctx, t.Source); err == nil { // else it has just been removed
				t.Owner = fs.Cred{UID: a.UID, GID: a.GID}
			}
		}
	}
	return list, err
}

// deployWait is how long a listing waits for recently saved scripts to be deployed.
const deployWait = time.Second

func (h *triggerHandlers) triggerList(ctx context.Context, _ struct{}) ([]admin.Function, error) {
	soon, cancel := context.WithTimeout(ctx, deployWait)
	_ = h.deployer().Settled(soon) // on timeout, list the current state
	cancel()

	rows, err := h.rows(ctx)
	if err != nil {
		return nil, err
	}
	return rows, h.addStrays(ctx, rows)
}

// rows returns the state of every function.
func (h *triggerHandlers) rows(ctx context.Context) ([]admin.Function, error) {
	list, err := h.functions(ctx)
	if err != nil {
		return nil, err
	}
	rows := make([]admin.Function, len(list))
	for i := range list {
		if rows[i], err = h.judgedRow(ctx, &list[i]); err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// judgedRow returns a function's row, with all that says whether it needs a person.
func (h *triggerHandlers) judgedRow(ctx context.Context, t *fs.Trigger) (row admin.Function, err error) {
	row = h.rowOf(ctx, t)
	if row.RejectedInARow, err = h.rejectedInARow(t); err != nil {
		return row, err
	}

	if row.OwnerIs, err = registry.BarOf(ctx, h.accounts, t); err != nil {
		return row, err
	}
	if row.Rewound, err = registry.IsRewound(ctx, h.session, t); err != nil {
		return row, err
	}

	err = h.addProblems(ctx, &row, t)
	row.Attention = diagnosis.OfFunction(&row)
	return row, err
}

// rejectedInARow implements admin.Function.RejectedInARow.
func (h *triggerHandlers) rejectedInARow(t *fs.Trigger) (uint64, error) {
	if t.Stats.RejectedInARow < fs.RejectionsToAlarm {
		return t.Stats.RejectedInARow, nil
	}
	if stand, err := h.rejectionsStand(t.Name); !stand {
		return 0, err
	}
	return t.Stats.RejectedInARow, nil
}

func (h *triggerHandlers) rowOf(ctx context.Context, t *fs.Trigger) admin.Function {
	r := admin.Function{
		Name: t.Name, Version: t.Version, State: functionState(t), Refused: registry.Refusal(t), Owner: t.Owner.UID,
		Deployed: time.Unix(0, t.Deployed), Missing: registry.IsMissing(t),
		Queued: t.Stats.Queued, Done: t.Stats.Done, Failed: t.Stats.Failed, Dead: t.Stats.Dead, Backlog: t.Stats.Backlog,
		Rejected: t.Stats.Rejected, Lost: t.Stats.Lost,
	}
	if t.Deployed != 0 {
		r.DeployedAt = r.Deployed
	}
	r.SetWaits(h.dispatcher().Waits(t.Name), time.Unix(0, h.clock()))
	r.Unfinished, r.LostVersions = h.countUncalled(ctx, t)
	r.On = registry.RuleTexts(t)
	r.Unselected = h.dispatcher().Unselected(t)
	r.Stepping = h.dispatcher().Stepping(t.Name)
	r.Passes, _ = h.dispatcher().Passes(ctx, t.Name) // the Feeder logs a failure to read them
	for _, p := range r.Passes {
		r.Backlog += p.Unqueued
	}
	if p, ok := h.output.Pace(t.Name); ok {
		r.Pace = &admin.Pace{Pace: p}
	}
	return r
}

// countUncalled returns how many of a function's oldest dead letters are for unfinished files, and
// how many for lost versions.
func (h *triggerHandlers) countUncalled(ctx context.Context, t *fs.Trigger) (unfinished, lost uint64) {
	isReady := func(m fs.Match) bool { return m.Events&fs.EventReady != 0 }
	if t.Stats.Dead == 0 || !slices.ContainsFunc(t.On, isReady) {
		return 0, 0
	}

	letters, _ := h.session.DeadLetters(ctx, t.Name, 0, maxDead) // they still count as dead letters
	for _, letter := range invocations(letters) {
		if letter.Unfinished() {
			unfinished++
		} else if letter.Lost() {
			lost++
		}
	}
	return unfinished, lost
}

func functionState(t *fs.Trigger) string {
	switch {
	case t.Disabled:
		return admin.StateDisabled
	case registry.IsMissing(t):
		return admin.StateMissing
	case t.Version == "":
		return admin.StateRefused
	}
	return admin.StateLive
}

// whenOf formats a trigger's scheduling settings, in the syntax of the directives.
func whenOf(t *fs.Trigger) []string {
	out := []string{
		fmt.Sprintf("concurrency %d", t.Concurrency), fmt.Sprintf("order %v", t.Order),
		fmt.Sprintf("attempts %d", max(1, t.MaxAttempts)),
	}
	if t.Settle > 0 {
		out = append(out, fmt.Sprintf("settle %v", time.Duration(t.Settle)))
	}
	if t.Batch > 0 {
		out = append(out, fmt.Sprintf("batch %d %v", t.Batch, time.Duration(t.BatchWait)))
	}
	if t.Idle {
		out = append(out, "idle")
	}
	for _, l := range t.Limits {
		if l.Kind == fs.LimitCPU {
			out = append(out, fmt.Sprintf("limit cpu %v in %v", time.Duration(l.Amount), time.Duration(l.Per)))
		} else {
			out = append(out, fmt.Sprintf("limit %d calls in %v", l.Amount, time.Duration(l.Per)))
		}
	}
	return out
}

// nextOf returns the next time of a trigger's schedule, or zero if it has none.
func (h *triggerHandlers) nextOf(t *fs.Trigger) time.Time {
	if t.Every == "" || functionState(t) != admin.StateLive {
		return time.Time{}
	}
	s, err := script.ParseSchedule(t.Every)
	if err != nil {
		return time.Time{}
	}
	last := registry.SchedulePosition(t)
	next := s.Next(time.Unix(0, last))
	// The dispatcher may have rewound the schedule, or skipped a time.
	if last > h.clock() || next.UnixNano() < h.clock() {
		if next := h.dispatcher().NextRun(t.Name); !next.IsZero() {
			return next.UTC()
		}
	}
	return next
}

// find returns the named trigger. Its error suggests similar names.
func (h *triggerHandlers) find(ctx context.Context, name string) (fs.Trigger, error) {
	list, err := h.functions(ctx)
	if err != nil {
		return fs.Trigger{}, err
	}
	var names []string
	for _, t := range list {
		if t.Name == name {
			return t, nil
		}
		names = append(names, t.Name)
	}
	return fs.Trigger{}, fs.Errorf("function", fs.KindNotFound, name, "no such function%s; see `wakefs function list`",
		script.DidYouMean(name, names))
}

// saveWait is how long a request about one function waits for recently saved scripts. It is longer
// than deployWait, because the request would otherwise concern the wrong version.
const saveWait = 5 * time.Second

// findSaved is like find, but first waits for the scripts that were saved before the call.
func (h *triggerHandlers) findSaved(ctx context.Context, name string) (fs.Trigger, error) {
	soon, cancel := context.WithTimeout(ctx, saveWait)
	_ = h.deployer().Settled(soon) // on timeout, use the current state
	cancel()
	return h.find(ctx, name)
}

// findSettled is findSaved for a change that a pending save would undo. It never goes by a state
// that is out of date.
func (h *triggerHandlers) findSettled(ctx context.Context, name string) (fs.Trigger, error) {
	if err := h.awaitDeployer(ctx); err != nil {
		return fs.Trigger{}, err
	}
	return h.find(ctx, name)
}

// errMissing is the error of a command that needs a function to run.
func errMissing(op, name string) error {
	return fs.Errorf(op, fs.KindNotFound, name, "its script is missing, so it does not run; save it again")
}

func (h *triggerHandlers) triggerShow(ctx context.Context, q admin.FunctionRequest) (admin.FunctionDetail, error) {
	t, err := h.findSaved(ctx, q.Trigger)
	if err != nil {
		return admin.FunctionDetail{}, err
	}
	budget, capped := h.dispatcher().Budget(&t)
	d := admin.FunctionDetail{
		Budget: admin.Budget{Budget: budget}, When: whenOf(&t), Next: h.nextOf(&t),
		Files: map[string]string{}, Group: t.Owner.GID,
	}
	if d.Function, err = h.judgedRow(ctx, &t); err != nil {
		return d, err
	}
	if len(capped) > 0 {
		d.Asked = &admin.Budget{Budget: t.Budget}
	}
	if r, ok := h.deployer().Rights(t.Name); ok && r.UID == t.Owner.UID && r.GID == t.Owner.GID {
		d.OwnerReason, d.Writers = r.Reason, r.Writers
	}
	versions, err := h.session.TriggerVersions(ctx, t.Name)
	if err != nil && fs.KindOf(err) != fs.KindNotFound {
		return d, err
	}
	version := t.Version
	if q.Version != "" {
		if version, err = pickVersion(&t, versions, q.Version); err != nil {
			return d, err
		}
		h.withOwner(ctx, t.Name, versions, version)
	}
	for _, v := range versions {
		row := admin.Version{TriggerVersion: v, Saved: time.Unix(0, v.Saved)}
		if v.HasOwner {
			row.SavedBy = &v.Owner
		}
		d.Versions = append(d.Versions, row)
	}
	if version != "" {
		src, err := h.session.TriggerSource(ctx, t.Name, version)
		if err != nil {
			return d, err
		}
		if d.Files, err = script.Unpack(t.Name, src); err != nil {
			return d, err
		}
		// it parsed when it was deployed
		if spec, err := script.Parse(t.Name, d.Files); err == nil {
			d.HTTP, d.TCP, d.Secrets, d.Run = spec.HTTP, spec.TCP, spec.Secrets, spec.Run
			d.Needs = spec.Needs
			d.Params, d.Rights = spec.Params, install.Describe(spec, t.Owner.UID)
		}
	}
	d.ImageOnNodes = h.dispatcher().ImageOnNodes(t.Name)
	d.Installed, _ = h.installer.Origin(ctx, &t, d.Files) // the rest is worth showing without it
	if registry.HasScript(&t) {
		if d.Script, err = h.session.Path(ctx, t.Source); err != nil && fs.KindOf(err) != fs.KindNotFound {
			return d, err
		}
	}
	if q.Brief {
		return d, nil
	}
	entries, _ := h.logs.gather(ctx, admin.LogsRequest{Trigger: t.Name, Last: 10},
		func(e *funcapi.Entry) bool { return e.Trigger == t.Name })
	slices.Reverse(entries)
	d.Recent = pageOfEntries(entries)
	slices.Reverse(d.Recent)
	return d, nil
}

func (h *triggerHandlers) propose(ctx context.Context, op fs.Op) (fs.OpResult, error) {
	res, err := h.session.Propose(ctx, &fs.Tx{Time: h.clock(), Ops: []fs.Op{op}}, fs.Committed)
	if err != nil {
		return fs.OpResult{}, err
	}
	return res.Ops[0], h.dispatcher().Rescan(ctx)
}

// triggerSet disables (Drop) or enables a trigger.
func (h *triggerHandlers) triggerSet(ctx context.Context, q admin.FunctionRequest) (struct{}, error) {
	t, err := h.findSaved(ctx, q.Trigger)
	if err == nil && !q.Drop {
		err = h.checkOwner(ctx, &t)
	}
	if err == nil {
		err = h.deployer().SetDisabled(ctx, t.Name, q.Drop)
	}
	if err == nil {
		err = h.dispatcher().Rescan(ctx)
	}
	return struct{}{}, err
}

// checkOwner returns an error if the account of a function's owner keeps it disabled.
func (h *triggerHandlers) checkOwner(ctx context.Context, t *fs.Trigger) error {
	bar, err := registry.BarOf(ctx, h.accounts, t)
	if bar == "" {
		return err
	}
	return fs.Errorf("function", fs.KindInvalid, t.Name, "the account of its owner, user %d, is %s; %s", t.Owner.UID, bar, bar.Advice())
}

// triggerRemove removes a function. It drops the waiting events first, and then, in one Tx, the
// script, the registration and any events queued since.
func (h *triggerHandlers) triggerRemove(ctx context.Context, q admin.FunctionRequest) (struct{}, error) {
	var none struct{}
	t, err := h.findSettled(ctx, q.Trigger)
	if err != nil {
		return none, err
	}
	tx := &fs.Tx{Time: h.clock()}
	if registry.HasScript(&t) {
		if from, err := h.session.GetXattr(ctx, t.Source, deploy.PublishedAttr); err == nil {
			return none, fs.Errorf("rm", fs.KindInvalid, t.Name, "its script is published from %s: remove it there", from)
		}
		p, err := h.session.Path(ctx, t.Source)
		if err != nil && fs.KindOf(err) != fs.KindNotFound {
			return none, err
		}
		if err == nil {
			if err := h.unlinkScript(ctx, tx, p, t.Source); err != nil {
				return none, err
			}
		}
	}
	if _, err := h.dropWaiting(ctx, t.Name); err != nil {
		return none, err
	}
	if err := h.deployer().Unregister(ctx, h.session, t.Name, tx); err != nil {
		return none, err
	}
	logged := h.output.Add(funcapi.Entry{Time: time.Now(), Trigger: t.Name, Result: funcapi.ResultRemoved})
	return none, errors.Join(h.dispatcher().Refresh(ctx), logged)
}

// unlinkScript adds the removal of the script at p to tx, with the files that are only its own, and
// the folders that this leaves empty.
func (h *triggerHandlers) unlinkScript(ctx context.Context, tx *fs.Tx, p string, main fs.Ino) error {
	dir, err := h.files.Resolve(ctx, path.Dir(p), true)
	if err != nil {
		return err
	}
	tx.Pre = append(tx.Pre, fs.Pre{Kind: fs.PreEntry, Ino: dir.Ino, Name: path.Base(p), Child: main})
	ops, err := deploy.Removal(ctx, h.files, p)
	tx.Ops = append(tx.Ops, ops...)
	return err
}
