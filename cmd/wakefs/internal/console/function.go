package console

import (
	"cmp"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/script"
)

// Rows of the tables of functions, calls and events.
const functionsPage, callsShown, eventsShown = 50, 20, 10

func functions(r *request) (reply, error) {
	if !r.functionPages().Catalog {
		return r.toFiles(), nil
	}
	list, err := r.functions()
	filter := r.field("q")
	list = slices.DeleteFunc(list, func(a admin.Activity) bool { return !matches(&a, filter) })
	return &page{template: "functions", Title: "Functions", Section: "functions", Live: true, Data: struct {
		Filter string
		List   part[admin.Activity]
		Needy  []asideFolder
	}{filter, paginate(r, "page", list, functionsPage), r.needyFolders()}}, err
}

// function returns the function that the URL names, if it is the user's, with the files of a
// version or else of the live one.
func (r *request) function(version string) (admin.FunctionDetail, error) {
	q := admin.FunctionRequest{Trigger: r.PathValue("name"), Brief: true}
	f, err := call(r, admin.ShowFunction, q)
	// The node's error would suggest the names of other users' functions.
	if fs.KindOf(err) == fs.KindNotFound || err == nil && !r.user.owns(f.Owner) {
		return admin.FunctionDetail{}, errNoFunction
	}
	q.Version = version
	if err == nil && version != "" {
		f, err = call(r, admin.ShowFunction, q)
	}
	f.Unrunnable = r.user.unrunnable(f.Unrunnable)
	for i := range f.Problems {
		f.Problems[i].Text = r.user.withoutHidden(f.Problems[i].Text)
	}
	return f, err
}

var errNoFunction = missing("you have no function of this name")

type functionData struct {
	admin.FunctionDetail
	Jobs    []passRow
	Charts  []chart
	Calls   []callRow
	Letters part[admin.Invocation]
	Waiting part[admin.Invocation]
	History part[admin.Version]
	Over    string // a glob for running it over old files
	Newer   bool   // the library has another version of it
}

// A callRow is a log entry with the share of its budget that it used most of.
type callRow struct {
	admin.Entry
	Most budgetUse
}

// A budgetUse is one dimension of a budget.
type budgetUse struct {
	Name, Used, Limit string
	Share             float64
}

func usages(e *admin.Entry, b *admin.Budget) (list []budgetUse) {
	for _, u := range []struct {
		name        string
		used, limit int64
		format      func(any) string
	}{
		{"time", int64(e.Wall), b.Wall, duration}, {"CPU", int64(e.CPU), b.CPU, duration}, {"memory", e.Memory, b.Memory, size},
		{"reads", e.Read, b.Read, size}, {"writes", e.Written, b.Write, size}, {"operations", e.Ops, b.Ops, number},
	} {
		list = append(list, budgetUse{u.name, u.format(u.used), u.format(u.limit), min(float64(u.used)/float64(max(u.limit, 1)), 1)})
	}
	return list
}

func callRows(list []admin.Entry, b *admin.Budget) (rows []callRow) {
	for _, e := range list {
		rows = append(rows, callRow{e, slices.MaxFunc(usages(&e, b), func(a, b budgetUse) int { return cmp.Compare(a.Share, b.Share) })})
	}
	return rows
}

func function(r *request) (reply, error) {
	f, err := r.function("")
	if err != nil {
		return nil, err
	}
	d := &functionData{FunctionDetail: f, Newer: newerSample(&f) != nil}
	d.Jobs = r.passRows(&f.Function)
	d.History = paginate(r, "versions", f.Versions, eventsShown)
	// The page shows the budget that applies, which may be less than the script asks for.
	d.Rights = slices.DeleteFunc(d.Rights, func(l funcapi.ReviewLine) bool { return l.What == "budget" })
	for _, rule := range f.On {
		if globs := globsOf(rule); d.Over == "" && len(globs) > 0 && !strings.HasPrefix(rule, "every ") {
			d.Over = globs[0]
		}
	}
	recent, err := r.recent(admin.RecentRequest{Trigger: f.Name, Last: callsShown})
	d.Charts, d.Calls = callCharts(&recent), callRows(recent.Entries, &f.Budget)
	if err == nil && f.Dead > 0 {
		var letters []admin.Invocation
		letters, err = r.deadLetters(f.Name)
		d.Letters = paginate(r, "dead", letters, eventsShown)
	}
	if err == nil && f.Backlog > 0 {
		var waiting []admin.Invocation
		waiting, err = r.oldestWaiting(f.Name)
		d.Waiting = paginate(r, "waiting", waiting, eventsShown)
	}
	return &page{template: "function", Title: f.Name, Section: "functions", Live: true, Data: d}, err
}

// deadLetters returns those that the user may see, among the oldest thousand.
func (r *request) deadLetters(name string) ([]admin.Invocation, error) {
	list, _, err := admin.ReadDeadLetters(name, 1000, caller(r, admin.ListDeadLetters))
	return r.user.events(list), err
}

// waiting returns the events that the user may see, among the oldest n.
func (r *request) waiting(name string, n int) ([]admin.Invocation, error) {
	w, err := admin.ReadWaiting(admin.WaitingRequest{Trigger: name, Limit: n}, caller(r, admin.ListWaiting))
	for i := range w.Invocations {
		w.Invocations[i].Reason = r.user.reason(w.Invocations[i].Wait.Reason)
	}
	return r.user.events(w.Invocations), err
}

// search returns the matching entries in the logs of all nodes, newest first.
func (r *request) search(q admin.LogsRequest) (list []admin.Entry, err error) {
	err = lines(r, admin.ReadLogs, q, func(e *admin.Entry) { list = append(list, *e) })
	slices.Reverse(list)
	return r.user.entries(list), err
}

func hasGap(e admin.Entry) bool { return e.Gap }

type logData struct {
	admin.LogsRequest
	Name    string
	Calls   part[callRow]
	Cut     bool   // older entries are left out
	Problem string // of the search
}

func functionLog(r *request) (reply, error) {
	f, err := r.function("")
	if err != nil {
		return nil, err
	}
	d := &logData{Name: f.Name}
	d.LogsRequest = admin.LogsRequest{Trigger: f.Name, Grep: r.field("grep"), Failed: r.field("failed") != "", Last: 1000}
	p := &page{template: "log", Title: "Log of " + f.Name, Section: "functions", Data: d}
	if _, err := regexp.Compile(d.Grep); err != nil {
		p.status = http.StatusBadRequest
		d.Problem = `This is not a regular expression. To search for a sign such as ( or *, put \ before it.`
		return p, nil
	}
	list, err := r.search(d.LogsRequest)
	d.Cut = len(list) == d.Last || slices.ContainsFunc(list, hasGap)
	d.Calls = paginate(r, "page", callRows(list, &f.Budget), 40)
	return p, err
}

// maxChanges is how many of a call's changes its page lists.
const maxChanges = 100

// How many of a call's attempts are looked up, and how many of them are on a page.
const maxAttempts, attemptsPage = 200, 3

type attempt struct {
	admin.Entry
	Usages []budgetUse
}

type callData struct {
	Name     string
	ID       uint64
	Attempts part[attempt] // newest first
	Changes  part[admin.PathChange]
	Undone   bool
}

func callPage(r *request) (reply, error) {
	f, err := r.function("")
	if err != nil {
		return nil, err
	}
	d := &callData{Name: f.Name}
	if d.ID, err = strconv.ParseUint(r.PathValue("id"), 10, 64); err != nil || d.ID == 0 {
		return notFound(r)
	}
	recent, err := r.recent(admin.RecentRequest{Trigger: f.Name, Invocation: d.ID, Last: maxAttempts})
	isSummary := func(e admin.Entry) bool { return e.Version == "" } // see admin.Recent
	if err == nil && (len(recent.Entries) == 0 || slices.ContainsFunc(recent.Entries, isSummary) ||
		slices.ContainsFunc(recent.Entries, hasGap)) {
		var found []admin.Entry
		found, err = r.search(admin.LogsRequest{Trigger: f.Name, Invocation: d.ID, Last: maxAttempts})
		if len(found) >= len(recent.Entries) {
			recent.Entries = found
		}
	}
	if err != nil {
		return nil, err
	}
	if len(recent.Entries) == 0 {
		return nil, missing("the log has no attempt of this call: it has not run yet, or too long ago")
	}
	var attempts []attempt
	for _, e := range recent.Entries {
		attempts = append(attempts, attempt{e, usages(&e, &f.Budget)})
	}
	d.Attempts = paginate(r, "attempts", attempts, attemptsPage)
	p := &page{template: "call", Title: "Call " + strconv.FormatUint(d.ID, 10), Section: "functions", Data: d}
	// The owner can edit a summary, and give it the number of another user's call.
	if isSummary(recent.Entries[0]) && !r.user.Viewer() {
		return p, nil
	}
	c, err := admin.ReadCallChanges(d.ID, caller(r, admin.ShowCall))
	if fs.KindOf(err) == fs.KindNotFound { // history does not have it
		err = nil
	}
	c.Changes = slices.DeleteFunc(c.Changes, func(c admin.PathChange) bool {
		return r.user.hides(c.Path) || c.From != "" && r.user.hides(c.From)
	})
	d.Changes, d.Undone = paginate(r, "page", c.Changes, maxChanges), c.Undone
	return p, err
}

// TakesFiles reports whether the function has a rule whose files have states.
func (d *functionData) TakesFiles() bool {
	return d.Version != "" && slices.ContainsFunc(d.On, func(rule string) bool {
		events, _, _ := strings.Cut(rule, " ")
		isForArrivals := func(event string) bool { return event == "arrive" || event == "ready" || event == "every" }
		return slices.ContainsFunc(strings.Split(events, ","), isForArrivals) && len(globsOf(rule)) > 0
	})
}

// Limited reports whether a rate limit holds the function back.
func (d *functionData) Limited() bool { return time.Now().Before(d.LimitedUntil) }

// LacksValues reports whether the reason for a refusal names the file of the function's values.
func (d *functionData) LacksValues() bool { return strings.Contains(d.Refused, script.ParamsFile("")) }
