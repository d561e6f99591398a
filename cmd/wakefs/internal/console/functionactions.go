package console

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// selection returns the function and the events that an action is for: the one in the field "id",
// or else all that the user sees. ids is nil for all that there are.
func (r *request) selection(visible func(name string) ([]admin.Invocation, error)) (
	f admin.FunctionDetail, ids []fs.InvocationID, err error,
) {
	if f, err = r.function(""); err != nil {
		return f, nil, err
	}
	if r.Form.Has("id") {
		id, err := strconv.ParseUint(r.field("id"), 10, 64)
		if err != nil {
			return f, nil, invalid("%q is not the number of an event", r.field("id"))
		}
		ids = []fs.InvocationID{fs.InvocationID(id)}
	}
	if r.user.Scripts() {
		return f, ids, nil
	}
	list, err := visible(f.Name)
	var allowed []fs.InvocationID
	for i := range list {
		if ids == nil || slices.Contains(ids, list[i].ID) {
			allowed = append(allowed, list[i].ID)
		}
	}
	if err == nil && allowed == nil {
		err = missing("the function has no such event in the folders of your key")
	}
	return f, allowed, err
}

// eventCommand returns the command of an action on the selected events.
func (r *request) eventCommand(verb string, flags ...string) string {
	args := []string{"function", verb, r.PathValue("name")}
	if id := r.field("id"); id != "" {
		args = append(args, id)
	}
	return admin.CommandLine(append(args, flags...)...)
}

func retry(r *request) (reply, error) {
	f, ids, err := r.selection(r.deadLetters)
	if err != nil {
		return nil, err
	}
	n, err := call(r, admin.Requeue, admin.RequeueRequest{Trigger: f.Name, IDs: ids})
	return done(functionURL(f.Name), "Queued "+count(n, "event")+" again.", r.eventCommand("retry")), err
}

func (r *request) oldestWaiting(name string) ([]admin.Invocation, error) {
	return r.waiting(name, 1000)
}

func drop(r *request) (reply, error) {
	waiting := r.field("waiting") != ""
	visible, noun, command := r.deadLetters, "dead letter", r.eventCommand("drop")
	if waiting {
		visible, noun, command = r.oldestWaiting, "waiting event", r.eventCommand("drop", "--waiting")
	}
	f, ids, err := r.selection(visible)
	if err != nil {
		return nil, err
	}
	if !waiting && !r.Form.Has("id") { // a queue that runs never stands still
		if err := r.expect("the list of dead letters", sightOf(f.Dead, ids)); err != nil {
			return nil, err
		}
	}
	if r.confirmed() {
		n, err := call(r, admin.Requeue, admin.RequeueRequest{Trigger: f.Name, IDs: ids, Drop: true, Waiting: waiting})
		return done(functionURL(f.Name), "Discarded "+count(n, noun)+".", command), err
	}
	n := uint64(len(ids))
	if ids == nil && waiting {
		n = f.Backlog
	} else if ids == nil {
		n = f.Dead
	}
	return r.ask("Discard "+count(n, noun)+"?", question{
		Text:    []string{f.Name + " will not be called for what is discarded. The files stay as they are."},
		Command: command, Button: "Discard", Danger: true, Back: functionURL(f.Name),
	}), nil
}

func cancel(r *request) (reply, error) {
	f, ids, err := r.selection(r.oldestWaiting)
	if err != nil {
		return nil, err
	}
	n, err := call(r, admin.CancelCalls, admin.CancelRequest{Trigger: f.Name, IDs: ids})
	return done(functionURL(f.Name), "Stopped. That made "+count(n, "dead letter")+".", r.eventCommand("cancel")), err
}

func setDisabled(disabled bool) func(*request) (reply, error) {
	verb, text := "enable", "The function runs again."
	if disabled {
		verb, text = "disable", "The function is disabled. Its events wait."
	}
	return func(r *request) (reply, error) {
		f, err := r.function("")
		if err == nil {
			_, err = call(r, admin.SetFunction, admin.FunctionRequest{Trigger: f.Name, Drop: disabled})
		}
		return done(functionURL(f.Name), text, admin.CommandLine("function", verb, f.Name)), err
	}
}

func rollback(r *request) (reply, error) {
	f, version, err := r.version(r.field("version"))
	own := true
	if err == nil && r.user.Admin() && !r.confirmed() { // for others, version has checked it
		own, err = r.deployedByOwner(&f, version)
	}
	command := admin.CommandLine("function", "rollback", f.Name, short(version))
	if err == nil && !own {
		return r.ask(fmt.Sprintf("Run version %s as user %s?", short(version), r.user.UserName(f.Owner)), question{
			Text: []string{"The log does not show that this version was that user's. Another may have written it, " +
				"and it would now run with that user's permissions and secrets. Read its source first."},
			Command: command, Button: "Make live", Danger: true, Back: functionURL(f.Name) + "/source?version=" + short(version),
		}), nil
	}
	if err == nil {
		_, err = call(r, admin.RollBackFunction, admin.FunctionRequest{Trigger: f.Name, Version: version})
	}
	state := " is live."
	if f.State == admin.StateDisabled {
		state = " is in place, and the function stays disabled."
	}
	return done(functionURL(f.Name), "Version "+short(version)+state, command), err
}

func runOver(r *request) (reply, error) {
	f, err := r.function("")
	if err != nil {
		return nil, err
	}
	q := admin.RunRequest{Trigger: f.Name, Over: r.field("over")}
	args := []string{"function", "run", f.Name}
	if q.Over != "" {
		args = append(args, "--over", q.Over)
	}
	// A dry run counts and names all files that match, even those that are hidden from the user.
	q.DryRun = r.user.Admin() && !r.confirmed()
	ask := question{Command: admin.CommandLine(args...), Button: "Run", Back: functionURL(f.Name)}
	ask.Text = []string{"This queues an event for each file that matches, as if it had just arrived."}
	var last admin.RunReport
	if q.DryRun || r.confirmed() {
		err = lines(r, admin.RunFunction, q, func(report *admin.RunReport) {
			for _, p := range report.Paths[:min(len(report.Paths), undoDetails-len(ask.Details))] {
				ask.Details = append(ask.Details, clip(200, p))
			}
			last = *report
		})
	}
	if r.confirmed() {
		text := "Queued " + count(last.Queued, "event") + "."
		if last.OutsideRules > 0 {
			text += " Files that no rule of the function matches are left out."
		}
		return done(ask.Back, text, ask.Command), err
	}
	if q.Over == "" {
		ask.Text = []string{"This calls the function once, as its schedule would."}
	} else if q.DryRun {
		ask.Text = append(ask.Text, fmt.Sprintf("%s matches %s.", q.Over, count(last.Matched, "file")))
		if last.OutsideRules > 0 {
			ask.Text = append(ask.Text, fmt.Sprintf("That leaves out %s that no rule of the function matches, such as %s.",
				count(last.OutsideRules, "file"), clip(200, last.FirstOutsideRules)))
		}
	}
	return r.ask("Run "+f.Name+"?", ask), err
}

func removeFunction(r *request) (reply, error) {
	f, err := r.function("")
	if err != nil {
		return nil, err
	}
	if err := r.expect("the function "+f.Name, sightOf(f.Version, f.Owner)); err != nil {
		return nil, err
	}
	command := admin.CommandLine("function", "remove", f.Name)
	if r.confirmed() {
		_, err := call(r, admin.RemoveFunction, admin.FunctionRequest{Trigger: f.Name})
		return done("/functions", "Removed "+f.Name+".", command), err
	}
	return r.ask("Remove "+f.Name+"?", question{
		Text: []string{fmt.Sprintf("This deletes its script, %s and %s. The files that it has written stay.",
			count(len(f.Versions), "version"), count(f.Backlog, "waiting event"))},
		Command: command, Button: "Remove", Danger: true, Back: functionURL(f.Name),
	}), nil
}
