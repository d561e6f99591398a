package console

import (
	"cmp"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/picture"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/script"
)

const (
	flowFunctions = 16 // in one picture
	maxInputs     = 3  // folders that are drawn for one function
	// A function that has been called within busyFor is drawn as busy.
	busyFor = 3 * time.Second
)

// A lane is a function in the flow picture.
type lane struct {
	admin.Activity
	Inputs   []string // folders, and schedules, which begin with "every "
	Busy     bool
	Troubled bool
}

// A folderBox is a folder or a schedule in the flow picture.
type folderBox struct {
	picture.Box
	Schedule  bool
	Functions int    // that it wakes
	Calls     uint64 // that have written to it
	Last      string // the file that was written last
	lastAt    time.Time
}

type functionBox struct {
	picture.Box
	Lane *lane
}

type flowEdge struct {
	picture.Edge
	Lane *lane
}

type flowData struct {
	Filter          string
	Needy           []asideFolder
	Lanes           part[lane]
	Width, Height   int
	Inputs, Outputs []folderBox
	Functions       []functionBox
	Edges           []flowEdge
	Folders         []string // that take uploads
	Entries         []admin.Entry
}

func flow(r *request) (reply, error) {
	if !r.functionPages().Activity {
		return r.toFiles(), nil
	}
	list, err := r.functions()
	if err != nil {
		return nil, err
	}
	d := &flowData{Filter: r.field("q"), Needy: r.needyFolders(), Width: picture.FlowWidth}
	var lanes []lane
	for _, a := range list {
		if matches(&a, d.Filter) {
			lanes = append(lanes, lane{
				Activity: a, Inputs: inputsOf(a.On), Troubled: a.NeedsPerson,
				Busy: time.Since(a.LastAt) < busyFor || a.Backlog > 0 && a.State == admin.StateLive && a.Unrunnable == "",
			})
		}
	}
	// The first page has those that matter now. Within a page the order is steady.
	if len(lanes) > flowFunctions {
		slices.SortStableFunc(lanes, func(a, b lane) int { return cmp.Compare(b.urgency(), a.urgency()) })
	}
	d.Lanes = paginate(r, "page", lanes, flowFunctions)
	slices.SortFunc(d.Lanes.Rows, func(a, b lane) int { return cmp.Or(slices.Compare(a.Inputs, b.Inputs), cmp.Compare(a.Name, b.Name)) })
	d.layOut(r.user)
	recent, err := r.recent(admin.RecentRequest{Last: 8})
	d.Entries = recent.Entries
	return &page{template: "flow", Title: "Flow", Section: "flow", Live: true, Data: d}, err
}

// Summary returns the line below the function's name.
func (l lane) Summary() string {
	var parts []string
	add := func(wanted bool, text string) {
		if wanted && len(parts) < 2 {
			parts = append(parts, text)
		}
	}
	add(l.State != admin.StateLive, l.State)
	add(l.State == admin.StateLive && l.Refused, "save refused")
	add(l.Unrunnable != "", "cannot run")
	add(l.Dead > 0, number(l.Dead)+" dead")
	add(l.Backlog > 0, number(l.Backlog)+" waiting")
	add(l.Calls > 0, count(l.Calls, "call"))
	add(l.Failed > 0, number(l.Failed)+" failed")
	if len(parts) == 1 && l.Calls > 0 {
		return parts[0] + " in the last hour"
	}
	return cmp.Or(strings.Join(parts, " · "), "asleep")
}

func (l *lane) urgency() int {
	switch {
	case l.Troubled:
		return 2
	case l.Calls+l.Backlog > 0:
		return 1
	}
	return 0
}

// matches reports whether a function's name, rules or outputs have a text.
func matches(a *admin.Activity, text string) bool {
	has := func(s string) bool { return strings.Contains(s, text) }
	return has(a.Name) || slices.ContainsFunc(a.On, has) ||
		slices.ContainsFunc(a.Outputs, func(o admin.Output) bool { return has(o.Folder) })
}

// globsOf returns the globs of a rule, as admin.Function.On has it, without its exclusions.
func globsOf(rule string) []string {
	return slices.DeleteFunc(script.SplitRule(rule), func(word string) bool { return !path.IsAbs(word) })
}

// folderOf returns the deepest folder that contains all that a glob matches.
func folderOf(glob string) string {
	var start []byte
	for i := 0; i < len(glob) && strings.IndexByte("*?[{", glob[i]) < 0; i++ {
		if glob[i] == '\\' && i+1 < len(glob) {
			i++
		}
		start = append(start, glob[i])
	}
	return path.Dir(string(start) + "x")
}

// inputsOf returns the folders below which rules match, and their schedules.
func inputsOf(rules []string) (inputs []string) {
	for _, rule := range rules {
		if strings.HasPrefix(rule, "every ") {
			inputs = append(inputs, rule)
			continue
		}
		for _, glob := range globsOf(rule) {
			inputs = append(inputs, folderOf(glob))
		}
	}
	slices.Sort(inputs)
	inputs = slices.Compact(inputs)
	return inputs[:min(len(inputs), maxInputs)]
}

func (d *flowData) layOut(u *user) {
	var drawn []picture.Lane
	lanes, inputs, outputs := map[string]*lane{}, map[string]int{}, map[string]folderBox{}
	for i := range d.Lanes.Rows {
		l := &d.Lanes.Rows[i]
		x := picture.Lane{Function: l.Name, Inputs: l.Inputs}
		for _, name := range l.Inputs {
			inputs[name]++
		}
		for _, o := range l.Outputs {
			b := outputs[o.Folder]
			b.Calls += o.Calls
			if l.LastAt.After(b.lastAt) {
				b.Last, b.lastAt = o.Last, l.LastAt
			}
			outputs[o.Folder], x.Outputs = b, append(x.Outputs, o.Folder)
		}
		lanes[l.Name], drawn = l, append(drawn, x)
	}
	f := picture.LayOut(drawn)
	d.Height = f.Height
	for _, b := range f.Inputs {
		schedule := !strings.HasPrefix(b.Name, "/")
		d.Inputs = append(d.Inputs, folderBox{Box: b, Schedule: schedule, Functions: inputs[b.Name]})
		if !schedule && u.Writer() && u.files.Granted(b.Name) {
			d.Folders = append(d.Folders, b.Name)
		}
	}
	for _, b := range f.Outputs {
		o := outputs[b.Name]
		o.Box, o.Functions = b, inputs[b.Name]
		d.Outputs = append(d.Outputs, o)
	}
	for _, b := range f.Functions {
		d.Functions = append(d.Functions, functionBox{b, lanes[b.Name]})
	}
	for _, e := range f.Edges {
		d.Edges = append(d.Edges, flowEdge{e, lanes[e.Function]})
	}
}
