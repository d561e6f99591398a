package console

import (
	"slices"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/picture"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// A chart is a figure of the last hour, with a bar for each minute.
type chart struct {
	Label string
	Total uint64
	Bars  string
	Alarm bool
	// Partial says that Total is a lower bound.
	Partial bool
}

func newChart(label string, minutes [admin.Minutes]uint64, top uint64) chart {
	c := chart{Label: label, Bars: picture.Bars(minutes[:], top)}
	for _, n := range minutes {
		c.Total += n
	}
	return c
}

// callCharts returns the charts of the calls and of their failures, to the same scale.
func callCharts(recent *admin.Recent) []chart {
	failures := newChart("Failures", recent.Failed, slices.Max(recent.Calls[:]))
	failures.Alarm = failures.Total > 0
	calls := newChart("Calls", recent.Calls, 0)
	calls.Partial, failures.Partial = recent.Partial, recent.Partial
	return []chart{calls, failures}
}

type overviewData struct {
	Well     bool
	Headline string
	Status   *admin.Status // for viewers and administrators
	Meaning  string        // of the problems, for the data
	Repair   repair
	Offsite  string
	Graphs   *graphs
	Problems part[admin.Problem] // besides the first, and the warnings

	Unknown   error // why nothing is known about the functions
	Functions int
	Troubled  part[admin.Activity] // for users who do not see the status
	Needy     []asideFolder
	Charts    []chart
	Entries   []admin.Entry
}

const newestEntries, problemsPage = 12, 10

func overview(r *request) (reply, error) {
	if !r.functionPages().Activity {
		return r.toFiles(), nil
	}
	d := &overviewData{Well: true}
	p := &page{template: "overview", Title: "Overview", Section: "overview", Live: true, Data: d}
	if r.user.Viewer() {
		st, err := r.status()
		if err != nil {
			return nil, err
		}
		d.addStatus(r, &st)
		if st.Leader == "" {
			return p, nil
		}
	}
	d.Unknown = d.addFunctions(r)
	if d.Unknown != nil && !r.user.Viewer() {
		return nil, d.Unknown
	}
	switch troubled := d.Troubled.Total; {
	case !d.Well:
	case troubled == 1:
		d.Well, d.Headline = false, "One function needs attention."
	case troubled > 1:
		d.Well, d.Headline = false, number(troubled)+" functions need attention."
	case len(d.Needy) > 0:
		d.Well, d.Headline = false, "Some files need attention."
	default:
		d.Headline = "All is well."
	}
	return p, nil
}

func (d *overviewData) addStatus(r *request, st *admin.Status) {
	d.Status, d.Repair = st, r.s.repairs.describe(st)
	d.Graphs = graphsOf(r.s.samples.Sums, time.Now(), r.field("span") == "hour")
	if d.Graphs.empty && st.Leader == "" { // and nothing will be measured
		d.Graphs = nil
	}
	d.Offsite = describeOffsite(st.Offsite)
	if len(st.Problems) > 0 {
		d.Well, d.Headline, d.Meaning = false, sentence(st.Problems[0].What), meaningOf(st)
		d.Problems = paginate(r, "problems", slices.Concat(st.Problems[1:], st.Warnings()), problemsPage)
		return
	}

	d.Problems = paginate(r, "problems", st.Warnings(), problemsPage)
	switch n := d.Problems.Total; {
	case n == 1:
		d.Well, d.Headline = false, "One thing needs attention."
	case n > 1:
		d.Well, d.Headline = false, number(n)+" things need attention."
	}
}

func (d *overviewData) addFunctions(r *request) error {
	list, err := r.functions()
	if err != nil {
		return err
	}
	d.Functions = len(list)
	d.Needy = r.needyFolders()
	if d.Status == nil {
		d.Troubled = paginate(r, "page", slices.DeleteFunc(list, func(a admin.Activity) bool { return !a.NeedsPerson }), 10)
	}
	recent, err := r.recent(admin.RecentRequest{Last: newestEntries})
	if err == nil {
		d.Charts, d.Entries = callCharts(&recent), recent.Entries
	}
	return err
}

// recent returns the newest entries of the user's functions that are in the leader's memory.
func (r *request) recent(q admin.RecentRequest) (admin.Recent, error) {
	want := q.Last
	q.Owner = r.user.owner()
	if !r.user.Scripts() {
		q.Last *= 4 // some may be beyond the grant
	}
	recent, err := call(r, admin.ShowRecent, q)
	recent.Entries = r.user.entries(recent.Entries)
	recent.Entries = recent.Entries[:min(len(recent.Entries), want)]
	return recent, err
}
