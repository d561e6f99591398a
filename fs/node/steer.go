package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers"
	"github.com/wakefs/wakefs/triggers/script"
)

// The node's side of the trigger commands.

// functions are the registrations but those of watches.
func (n *Node) functions(ctx context.Context) ([]fs.Trigger, error) {
	list, err := n.session.Triggers(ctx)
	return slices.DeleteFunc(list, func(t fs.Trigger) bool { return triggers.IsWatch(t.Name) && t.Source == 0 }), err
}

// justSaved is how long a list of functions waits at most for scripts that were saved a moment ago.
const justSaved = time.Second

func (n *Node) triggerList(ctx context.Context) ([]admin.Function, error) {
	soon, cancel := context.WithTimeout(ctx, justSaved)
	_ = n.deployer().Settled(soon) // else there is what there is
	cancel()
	list, err := n.functions(ctx)
	if err != nil {
		return nil, err
	}
	rows := make([]admin.Function, len(list))
	for i := range list {
		rows[i] = n.rowOf(&list[i])
	}
	return rows, nil
}

func (n *Node) rowOf(t *fs.Trigger) admin.Function {
	r := admin.Function{
		Name: t.Name, Version: t.Version, State: admin.StateLive, Refused: t.Refused, Owner: t.Owner.UID, Deployed: time.Unix(0, t.Deployed),
		Queued: t.Stats.Queued, Done: t.Stats.Done, Failed: t.Stats.Failed, Dead: t.Stats.Dead, Backlog: t.Stats.Backlog,
	}
	switch {
	case t.Disabled:
		r.State = admin.StateDisabled
	case t.Version == "":
		r.State = admin.StateRefused
	}
	if t.Deployed != 0 {
		r.DeployedAt = r.Deployed
	}
	r.LimitedUntil = n.dispatcher().Limited(t.Name)
	r.On = rulesOf(t)
	if p, ok := n.output.Pace(t.Name); ok {
		r.Pace = &admin.Pace{Pace: p}
	}
	return r
}

// rulesOf says in the words of the directives what wakes a trigger.
func rulesOf(t *fs.Trigger) (rules []string) {
	for _, m := range t.On {
		s := m.Events.String() + " " + strings.Join(m.Globs, " ")
		for _, not := range m.Not {
			s += " !" + script.ExclusionText(not)
		}
		rules = append(rules, s)
	}
	if t.Every != "" {
		rules = append(rules, "every "+t.Every)
	}
	return rules
}

// whenOf says in the words of the directives when, in what order and in what company a trigger's events are handled.
func whenOf(t *fs.Trigger) []string {
	out := []string{fmt.Sprintf("concurrency %d", t.Concurrency), fmt.Sprintf("order %v", t.Order), fmt.Sprintf("attempts %d", max(1, t.MaxAttempts))}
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

// nextOf is when a trigger's schedule comes due next; zero if it has none.
func nextOf(t *fs.Trigger) time.Time {
	if t.Every == "" || t.Disabled || t.Version == "" {
		return time.Time{}
	}
	s, err := script.ParseSchedule(t.Every)
	if err != nil {
		return time.Time{}
	}
	return s.Next(time.Unix(0, max(t.Stats.Due, t.Deployed)))
}

// find returns a trigger, or an error that says how to see which there are.
func (n *Node) find(ctx context.Context, name string) (fs.Trigger, error) {
	list, err := n.functions(ctx)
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
	return fs.Trigger{}, fs.Errorf("trigger", fs.KindNotFound, name, "there is no function of that name%s; see `wakefs trigger list`", script.DidYouMean(name, names))
}

func (n *Node) triggerShow(ctx context.Context, q admin.FunctionRequest) (admin.FunctionDetail, error) {
	t, err := n.find(ctx, q.Trigger)
	if err != nil {
		return admin.FunctionDetail{}, err
	}
	d := admin.FunctionDetail{Function: n.rowOf(&t), Budget: admin.Budget{Budget: t.Budget}, When: whenOf(&t), Next: nextOf(&t), Files: map[string]string{}}
	versions, err := n.session.TriggerVersions(ctx, t.Name)
	if err != nil && fs.KindOf(err) != fs.KindNotFound {
		return d, err
	}
	for _, v := range versions {
		d.Versions = append(d.Versions, admin.Version{TriggerVersion: v, Saved: time.Unix(0, v.Saved)})
	}
	version := t.Version
	if q.Version != "" {
		if version, err = pickVersion(&t, versions, q.Version); err != nil {
			return d, err
		}
	}
	if version != "" {
		src, err := n.session.TriggerSource(ctx, t.Name, version)
		if err != nil {
			return d, err
		}
		if d.Files, err = script.Unpack(t.Name, src); err != nil {
			return d, err
		}
		if spec, err := script.Parse(t.Name, d.Files); err == nil { // it was, when it was deployed
			d.HTTP, d.Secrets = spec.HTTP, spec.Secrets
		}
	}
	entries, _ := n.logged(ctx, admin.LogsRequest{Trigger: t.Name, Last: 10}, func(e *triggers.Entry) bool { return e.Trigger == t.Name })
	for _, e := range entries {
		d.Recent = append(d.Recent, admin.Entry{Entry: e})
	}
	return d, nil
}

func (n *Node) propose(ctx context.Context, op fs.Op) (fs.OpResult, error) {
	res, err := n.session.Propose(ctx, &fs.Tx{Time: n.clock(), Ops: []fs.Op{op}}, fs.Committed)
	if err != nil {
		return fs.OpResult{}, err
	}
	return res.Ops[0], n.dispatcher().Rescan(ctx)
}

// triggerSet disables (Drop) or enables a trigger.
func (n *Node) triggerSet(ctx context.Context, q admin.FunctionRequest) (struct{}, error) {
	t, err := n.find(ctx, q.Trigger)
	if err == nil {
		_, err = n.propose(ctx, &fs.SetTrigger{Name: t.Name, Source: t.Source, Disabled: q.Drop, Refused: t.Refused})
	}
	return struct{}{}, err
}

// versionBefore is the version that was saved before the live one.
func versionBefore(t *fs.Trigger, versions []fs.TriggerVersion) (string, error) {
	if t.Version == "" {
		return "", fs.Errorf("rollback", fs.KindInvalid, t.Name, "it has no version yet: its script was refused, see `wakefs trigger show %s`", t.Name)
	}
	var live, before fs.TriggerVersion
	for _, v := range versions {
		if v.Version == t.Version {
			live = v
		}
	}
	for _, v := range versions {
		if v.Saved < live.Saved && v.Saved > before.Saved {
			before = v
		}
	}
	if before.Version == "" {
		return "", fs.Errorf("version", fs.KindNotFound, fmt.Sprintf("before %.10s of %s", live.Version, t.Name), "the live one is the oldest save that is kept; `wakefs trigger history %s` lists all", t.Name)
	}
	return before.Version, nil
}

// pickVersion finds the version that begins with prefix.
func pickVersion(t *fs.Trigger, versions []fs.TriggerVersion, prefix string) (string, error) {
	want := ""
	for _, v := range versions {
		if strings.HasPrefix(v.Version, prefix) {
			if want != "" {
				return "", fs.Errorf("version", fs.KindInvalid, prefix+" of "+t.Name, "several begin like this: give more of it")
			}
			want = v.Version
		}
	}
	if want == "" {
		return "", fs.Errorf("version", fs.KindNotFound, prefix+" of "+t.Name, "`wakefs trigger history %s` lists those that are kept", t.Name)
	}
	return want, nil
}

// triggerRemove removes a function: what waits, and then in one Tx its script, its registration and what has come to wait meanwhile.
func (n *Node) triggerRemove(ctx context.Context, q admin.FunctionRequest) (struct{}, error) {
	var none struct{}
	t, err := n.find(ctx, q.Trigger)
	if err != nil {
		return none, err
	}
	tx := &fs.Tx{Time: n.clock(), Ops: []fs.Op{&fs.DropTrigger{Name: t.Name}}}
	if t.Source != 0 {
		if from, err := n.session.GetXattr(ctx, t.Source, triggers.PublishedAttr); err == nil {
			return none, fs.Errorf("rm", fs.KindInvalid, t.Name, "its script is published from %s: remove it there", from)
		}
		p, err := n.session.Path(ctx, t.Source)
		if err != nil && fs.KindOf(err) != fs.KindNotFound {
			return none, err
		}
		if err == nil {
			if err := n.unlinkScript(ctx, tx, p, t.Source); err != nil {
				return none, err
			}
		}
	}
	if _, err := triggers.DropWaiting(ctx, n.session, t.Name, n.clock); err != nil {
		return none, err
	}
	if _, err := n.session.Propose(ctx, tx, fs.Committed); err != nil {
		return none, err
	}
	logged := n.output.Add(triggers.Entry{Time: time.Now(), Trigger: t.Name, Result: "removed"})
	return none, errors.Join(n.dispatcher().Refresh(ctx), logged)
}

// unlinkScript adds to tx that a function's script goes, whose main file is at p: with it the others of a function of several files, and
// their folder if nothing else is in it.
func (n *Node) unlinkScript(ctx context.Context, tx *fs.Tx, p string, main fs.Ino) error {
	at, base := path.Split(p)
	dir, err := n.files.Resolve(ctx, path.Clean(at), true)
	if err != nil {
		return err
	}
	tx.Pre = append(tx.Pre, fs.Pre{Kind: fs.PreEntry, Ino: dir.Ino, Name: base, Child: main})
	if !triggers.IsMain(p) {
		tx.Ops = append(tx.Ops, &fs.Unlink{Parent: dir.Ino, Name: base})
		return nil
	}
	list, err := n.session.ReadDir(ctx, dir.Ino, "", 1<<16)
	if err != nil {
		return err
	}
	empty := true
	for _, e := range list {
		if e.Attr.IsRegular() && triggers.IsScript(e.Name) {
			tx.Ops = append(tx.Ops, &fs.Unlink{Parent: dir.Ino, Name: e.Name})
		} else {
			empty = false
		}
	}
	if empty {
		up, err := n.files.Resolve(ctx, path.Dir(path.Clean(at)), true)
		if err != nil {
			return err
		}
		tx.Ops = append(tx.Ops, &fs.Unlink{Parent: up.Ino, Name: path.Base(at), Dir: true})
	}
	return nil
}

// triggerRollback makes a version live again: the named one, or the one saved before the
// live one. It answers with the version.
func (n *Node) triggerRollback(ctx context.Context, q admin.FunctionRequest) (string, error) {
	t, err := n.find(ctx, q.Trigger)
	if err != nil {
		return "", err
	}
	versions, err := n.session.TriggerVersions(ctx, t.Name)
	if err != nil {
		return "", err
	}
	var want string
	if q.Version == "" {
		want, err = versionBefore(&t, versions)
	} else {
		want, err = pickVersion(&t, versions, q.Version)
	}
	if err != nil {
		return "", err
	}
	src, err := n.session.TriggerSource(ctx, t.Name, want)
	if err != nil {
		return "", err
	}
	next, err := triggers.Rollback(&t, want, src, n.clock())
	if err != nil {
		return "", err
	}
	_, err = n.propose(ctx, &fs.PutTrigger{Trigger: next})
	return want, err
}

// maxDead is how many dead letters are listed at once.
const maxDead = 1000

func (n *Node) triggerDead(ctx context.Context, q admin.FunctionRequest) (admin.List[admin.Invocation], error) {
	list, err := n.session.DeadLetters(ctx, q.Trigger, 0, maxDead)
	return invocations(list), err
}

func invocations(list []fs.Invocation) (out admin.List[admin.Invocation]) {
	for _, inv := range list {
		out = append(out, admin.Invocation{Invocation: inv})
	}
	return out
}

// failures are the results of entries that say what went wrong.
var failures = []string{"failed", "dead", "refused"}

// triggerLogs streams entries of the log.
func (n *Node) triggerLogs(ctx context.Context, req []byte, w io.Writer) error {
	q, match, err := readLogs(req)
	if err != nil {
		return err
	}
	if q.Trigger != "" {
		if _, err := n.find(ctx, q.Trigger); err != nil {
			known := func(e *triggers.Entry) bool { return e.Trigger == q.Trigger }
			if entries, _ := n.output.Since(0, known); len(entries) == 0 {
				return err
			}
		}
	}
	entries, at := n.logged(ctx, q, match)
	for {
		for i := range entries {
			if err := writeLine(w, admin.Entry{Entry: entries[i]}); err != nil {
				return fmt.Errorf("the reader is gone: %w", err)
			}
		}
		if !q.Follow {
			return nil
		}
		if err := n.output.Wait(ctx, at); err != nil {
			return nil // the node stops, or nobody reads any more
		}
		entries, at = n.output.Since(at, match)
	}
}

func (n *Node) secretSet(_ context.Context, q admin.SecretRequest) (struct{}, error) {
	return struct{}{}, n.secrets().Set(q.Name, q.Value, q.Owner, time.Unix(0, n.clock()))
}

func (n *Node) secretList(context.Context, struct{}) ([]triggers.SecretInfo, error) {
	return n.secrets().List(), nil
}

func (n *Node) secretRemove(_ context.Context, q admin.SecretRequest) (struct{}, error) {
	return struct{}{}, n.secrets().Remove(q.Name)
}

func (n *Node) watch(ctx context.Context, q triggers.WatchRequest) (a admin.WatchAnswer, err error) {
	a.Events, err = n.watches().Next(ctx, q)
	return a, err
}

// watchFrom adds to an answer, wherever it comes from, where this node has the files: it is this machine's programs that look at them.
func (n *Node) watchFrom(ask func(context.Context, []byte) ([]byte, error)) func(context.Context, []byte) ([]byte, error) {
	return func(ctx context.Context, req []byte) ([]byte, error) {
		b, err := ask(ctx, req)
		if err != nil {
			return nil, err
		}
		var a admin.WatchAnswer
		if err := json.Unmarshal(b, &a); err != nil {
			return nil, err
		}
		a.Mount = n.cfg.Mount
		return json.Marshal(a)
	}
}
