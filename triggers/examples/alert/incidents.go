package alert

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

// An incident is a problem from when it is first seen until a day after its end.
type incident struct {
	Node  string    `json:"node,omitempty"`
	What  string    `json:"what,omitempty"` // as it was reported; empty if it was not, or has ended
	Began time.Time `json:"began,omitzero"` // zero after its end
	Gone  time.Time `json:"gone,omitzero"`  // since when it has not been seen
	Quiet int       `json:"quiet"`          // how many times Quiet it must be gone to have ended

	Least    string        `json:"least,omitempty"`   // its mildest text since the last report
	Reported time.Time     `json:"reported,omitzero"` // when it was last reported
	Pause    time.Duration `json:"pause,omitempty"`   // from then until the next report
}

// incidents are by the problem's ID.
type incidents map[string]*incident

const day = 24 * time.Hour

// update takes the present problems, and returns a paragraph for each change.
func (known incidents) update(problems []wake.Problem, now time.Time) (news []string) {
	present, unreachable := map[string]bool{}, map[string]bool{}
	for _, p := range problems {
		present[p.ID] = true
		if p.Kind == "node-unreachable" {
			unreachable[p.Node] = true
		}
		if known[p.ID] == nil {
			known[p.ID] = &incident{Node: p.Node, Quiet: 1}
		}
		if known[p.ID].see(p, now) {
			news = append(news, p.What+"\nWhat to do: "+p.Advice)
		} else if known[p.ID].seeGrowth(p, now) {
			news = append(news, "update: "+p.What+"\nWhat to do: "+p.Advice)
		}
	}

	for _, id := range slices.Sorted(maps.Keys(known)) {
		in := known[id]
		if present[id] || unreachable[in.Node] { // nothing is known of such a node's disks
			continue
		}
		if in.Gone.IsZero() {
			in.Gone = now
		}

		quiet, gone := min(time.Duration(in.Quiet)*duration(Quiet), day), now.Sub(in.Gone)
		switch {
		case gone < quiet:
		case in.What != "":
			news = append(news, "resolved: "+in.What+"\nIt lasted from "+stamp(in.Began)+" to "+stamp(in.Gone)+".")
			*in = incident{Gone: now, Quiet: min(2*in.Quiet, 1<<12)}
		case in.Quiet == 1 || gone >= day:
			delete(known, id)
		default:
			in.Began = time.Time{}
		}
	}
	return news
}

// see notes that the problem is present, and reports whether it is to be reported now.
func (in *incident) see(p wake.Problem, now time.Time) bool {
	in.Node = p.Node
	in.Gone = time.Time{}
	if in.Began.IsZero() || in.Began.After(now) { // the clock may have been set back
		in.Began = now
	}
	if in.What != "" || now.Sub(in.Began) < duration(Lasts) {
		return false
	}

	in.report(p, now)
	return true
}

func (in *incident) report(p wake.Problem, now time.Time) {
	in.What = p.What
	in.Least = p.What
	in.Reported = now
	in.Pause = min(max(2*in.Pause, duration(Quiet)), day)
}

// growing are the kinds whose text changes only with the harm. Others have an age or a progress in
// it, and when they get worse, a problem of another kind begins.
var growing = []string{
	"function-fails", "function-waits", "lost", "unreadable", "metadata-damaged", "disk-corrupts", "certificate-expires",
	"quota-low", "function-loses",
}

// seeGrowth reports whether a problem has grown since its last report, and the pause is over.
func (in *incident) seeGrowth(p wake.Problem, now time.Time) bool {
	if in.What == "" || !slices.Contains(growing, p.Kind) {
		return false
	}
	if !isWorse(cmp.Or(in.Least, in.What), p.What) {
		in.Least = p.What
		return false
	}
	if now.Sub(in.Reported).Abs() < in.Pause { // the clock may have been set back
		return false
	}

	in.report(p, now)
	return true
}

// isWorse reports whether the text of a problem has changed, other than by a count that has fallen.
func isWorse(before, after string) bool {
	old := strings.Fields(before)
	for i, word := range strings.Fields(after) {
		if i == len(old) {
			return true
		}
		if word != old[i] {
			was, wasErr := strconv.Atoi(old[i])
			is, isErr := strconv.Atoi(word)
			return wasErr != nil || isErr != nil || is > was
		}
	}
	return false
}

// duration returns the value of a parameter, which was checked when it was set.
func duration(param string) time.Duration {
	d, _ := time.ParseDuration(param)
	return d
}

func stamp(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }

// maxNews is how many changes a message describes.
const maxNews = 10
