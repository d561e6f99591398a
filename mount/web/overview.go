package web

import (
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/web/internal/picture"
)

// A chart is a figure of the last hour, with a bar for each minute.
type chart struct {
	Label string
	Total uint64
	Bars  string
	Alarm bool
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
	return []chart{newChart("Calls", recent.Calls, 0), failures}
}

type overviewData struct {
	Well     bool
	Headline string
	Status   *admin.Status // for administrators
	Meaning  string        // of the problems, for the data
	Repair   repair
	Offsite  string
	Growth   string // of the files in the last hour

	Unknown   error // why nothing is known about the functions
	Functions int
	Troubled  part[admin.Activity]
	Charts    []chart
	Entries   []admin.Entry
}

const newestEntries = 12

func overview(r *request) (reply, error) {
	d := &overviewData{Well: true}
	p := &page{template: "overview", Title: "Overview", Section: "overview", Live: true, Data: d}
	if r.user.Admin() {
		st, err := r.status()
		if err != nil {
			return nil, err
		}
		d.addStatus(r.s, &st)
		if st.Leader == "" {
			return p, nil
		}
	}
	d.Unknown = d.addFunctions(r)
	if d.Unknown != nil && !r.user.Admin() {
		return nil, d.Unknown
	}
	switch troubled := d.Troubled.Total; {
	case !d.Well:
	case troubled == 1:
		d.Well, d.Headline = false, "One function needs attention."
	case troubled > 1:
		d.Well, d.Headline = false, number(troubled)+" functions need attention."
	case !r.user.Admin() && d.Functions == 0:
		d.Headline = "You have no functions yet."
	default:
		d.Headline = "All is well."
	}
	return p, nil
}

func (d *overviewData) addStatus(s *Server, st *admin.Status) {
	d.Status, d.Repair = st, s.repairs.describe(st)
	d.Offsite = describeOffsite(st.Offsite)
	if len(st.Problems) > 0 {
		d.Well, d.Headline, d.Meaning = false, sentence(st.Problems[0].What), meaningOf(st)
	}
	if st.Leader != "" {
		changes, grown := s.samples.hour(sample{time.Now(), st.Applied, st.Capacity, st.Free})
		d.Charts, d.Growth = []chart{newChart("Changes", changes, 0)}, size(grown)+" more used in the last hour"
		if grown < 0 {
			d.Growth = size(-grown) + " freed in the last hour"
		}
	}
}

func (d *overviewData) addFunctions(r *request) error {
	list, err := r.functions()
	if err != nil {
		return err
	}
	d.Functions = len(list)
	d.Troubled = paginate(r, "page", slices.DeleteFunc(list, func(a admin.Activity) bool { return !troubled(&a) }), 10)
	recent, err := r.recent(admin.RecentRequest{Last: newestEntries})
	if err == nil {
		d.Charts, d.Entries = append(d.Charts, callCharts(&recent)...), recent.Entries
	}
	return err
}

// troubled reports whether a function needs a person.
func troubled(a *admin.Activity) bool {
	return a.Dead > 0 || a.Refused || a.Unrunnable != "" && a.Backlog > 0
}

// recent returns the newest entries of the user's functions that are in the leader's memory.
func (r *request) recent(q admin.RecentRequest) (admin.Recent, error) {
	want := q.Last
	q.Owner = r.user.owner()
	if !r.user.Scripts() {
		q.Last *= 4 // some may be beyond the grant
	}
	recent, err := call[admin.Recent](r, "trigger.recent", q)
	recent.Entries = r.user.entries(recent.Entries)
	recent.Entries = recent.Entries[:min(len(recent.Entries), want)]
	return recent, err
}
