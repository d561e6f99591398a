package undo

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// addMissing adds what history lacks: the gaps in which the request would have found something.
func (c *chooser) addMissing() error {
	q := c.q
	if q.Redo {
		return nil
	}
	var err error
	began := q.Since
	if q.Trigger != "" {
		began, err = firstRun(c.r, q, c.oldest)
	}
	list, failed := state.Gaps(c.r)
	for _, g := range list {
		if g.Until >= q.Since && c.lacks(&g) && (g.Kind != state.NotRecorded || g.Until >= began) {
			c.gaps, c.Total = append(c.gaps, g), c.Total+max(g.Records, 1)
		}
	}
	err = cmp.Or(err, failed)
	if err == nil && q.Trigger == "" && c.Total+c.Already+c.OtherOverwritten+c.OtherCalls == 0 {
		err = checkKnown(c.r, q.Path)
	}
	return err
}

// firstRun returns since when the request's version of a function is known to have run.
func firstRun(r kv.Reader, q *Request, oldest int64) (int64, error) {
	versions, err := state.TriggerVersions(r, q.Trigger)
	for _, v := range versions {
		if strings.HasPrefix(v.Version, q.Version) {
			oldest = min(oldest, v.Deployed)
		}
	}
	return oldest, unlessMissing(err)
}

// lacks reports whether a gap is of the kind and at the place that the request selects.
func (c *chooser) lacks(g *state.Gap) bool {
	q := c.q
	switch {
	case g.Kind == state.NotRecorded:
		return true
	case q.Trigger != "":
		_, isAsked := c.versionOf(g.Trigger, g.Version)
		return isAsked
	case g.Kind == state.LostOverwrites && !q.Overwritten, g.Kind == state.LostCalls && !q.Calls:
		return false
	}
	return state.Within(g.Path, q.Path) || state.Within(q.Path, g.Path)
}

// outcomeOf reports a gap like a record that is left alone.
func outcomeOf(g *state.Gap, q *Request) *Outcome {
	c := Conflict{Path: g.Path, Reason: ReasonNotKept}
	at, until := g.Until, time.Unix(0, g.Until).UTC().Format(time.RFC3339)
	switch {
	case g.Until == state.StillOpen:
		at = q.Since
		c.Detail = "history is off or paused, and has nothing of that time"
	case g.Kind == state.NotRecorded:
		c.Detail = "history was off or paused until " + until + ", and has nothing of that time"
	case g.Records == 1:
		c.Detail = "history no longer has this change of " + until + ", for lack of space or for its age"
	default:
		c.Detail = fmt.Sprintf("history no longer has %d changes at or below %s until %s, for lack of space or for their age",
			g.Records, g.Path, until)
	}
	if q.Trigger == "" && state.Within(q.Path, g.Path) {
		c.Path = q.Path
	}
	return &Outcome{Time: at, Trigger: g.Trigger, Conflicts: []Conflict{c}}
}

// checkKnown returns KindNotFound if a path does not exist, after a search has found nothing of it.
func checkKnown(r kv.Reader, path string) error {
	_, err := state.Resolve(r, path)
	if err != nil && unlessMissing(err) == nil {
		return fs.Errorf("undo", fs.KindNotFound, path,
			"nothing has this path, and history has no deletion of it in that time; check the path, or go further back")
	}
	return err
}
