package undo

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// selection is the records of a run.
type selection struct {
	Progress
	todo  []fs.TxNum // newest first
	again []fs.TxNum // calls whose events are to be queued, if they are undone by then
	gaps  []state.Gap

	callers state.Callers
	undone  map[cause]bool // the calls that are undone, for the events that they had caused
}

// A cause identifies a call by what the events that it has caused know of it.
type cause struct {
	trigger string
	time    int64
}

// causeOf returns the call that has caused an event. It is zero if there is none.
func causeOf(e *fs.Event) cause {
	if len(e.Chain) == 0 {
		return cause{}
	}
	return cause{e.Chain[len(e.Chain)-1], e.Time}
}

// noteUndone notes a call under the former and the present name of its function.
func (s *selection) noteUndone(h *state.Hold) {
	now, _ := s.callers.Of(h.Trigger, h.Version)
	s.undone[cause{h.Trigger, h.Time}], s.undone[cause{now, h.Time}] = true, true
}

// chooser examines the records, oldest first: a folder is removed after the entries that need it.
type chooser struct {
	selection
	r      kv.Reader
	q      *Request
	needed map[fs.Ino]bool // the folders in which the selected records give names back
	oldest int64           // the time of the oldest record that the request concerns
}

func choose(r kv.Reader, q *Request) (selection, error) {
	callers, err := state.ReadCallers(r)
	if err != nil {
		return selection{}, err
	}

	c := chooser{r: r, q: q, needed: map[fs.Ino]bool{}, oldest: math.MaxInt64}
	c.callers, c.undone = callers, map[cause]bool{}
	var failed error
	err = state.EachHold(r, 0, math.MaxUint64, false, func(h *state.Hold) bool {
		if h.Kind == state.CallRecord && h.UndoneBy != 0 {
			c.noteUndone(h)
		}
		if !h.IsSnapshot() && h.Time >= q.Since {
			failed = c.examine(h)
		}
		return failed == nil // each record has the date of its writer's clock, so they are in no order
	})
	if err = cmp.Or(err, failed); err != nil {
		return selection{}, err
	}
	slices.Reverse(c.todo)
	c.Total = uint64(len(c.todo))
	err = c.addMissing()
	return c.selection, err
}

func (c *chooser) examine(h *state.Hold) error {
	if c.q.Redo {
		return c.examineUndo(h)
	}
	if h.Kind != state.CallRecord && h.Kind != state.RemovalRecord {
		return nil
	}
	inside, err := c.concerns(h)
	switch {
	case err != nil:
		return err
	case !inside:
		removedFolder := h.IsDeletion() && len(h.Steps) > 0 && h.Steps[0].Type == fs.ModeDir
		if removedFolder && h.UndoneBy == 0 && c.needed[h.Steps[0].Ino] {
			c.addWithFolders(h)
		}
		return nil
	case h.Kind == state.CallRecord && c.q.Trigger == "" && !c.q.Calls:
		c.OtherCalls += inEffect(h)
		return nil
	case h.Kind == state.RemovalRecord && !h.IsDeletion() && !c.q.Overwritten:
		c.OtherOverwritten += inEffect(h)
		return nil
	}
	c.oldest = min(c.oldest, h.Time)
	if c.q.Again {
		c.again = append(c.again, h.Num)
	}
	switch {
	case h.UndoneBy != 0:
		c.Already++
	case c.q.Trigger != "":
		c.todo = append(c.todo, h.Num)
	default:
		c.addWithFolders(h)
	}
	return nil
}

// examineUndo selects an undo that is in effect, if the request concerns what that took back.
func (c *chooser) examineUndo(h *state.Hold) error {
	if h.Kind != state.UndoRecord || h.UndoneBy != 0 {
		return nil
	}
	first, err := state.GetHold(c.r, h.Undoes)
	if err != nil || !h.IsNewestPiece(&first) { // which stands for the others
		return unlessMissing(err)
	}
	if first.Kind != state.RemovalRecord && (first.Kind != state.CallRecord || c.q.Trigger == "" && !c.q.Calls) {
		return nil
	}
	inside, err := c.concerns(&first)
	if inside {
		c.todo = append(c.todo, h.Num)
	}
	return err
}

// concerns reports whether a record is of the request's function and version, or below its path.
func (c *chooser) concerns(h *state.Hold) (bool, error) {
	q := c.q
	if q.Trigger == "" {
		return slices.ContainsFunc(h.Paths(), func(p string) bool { return state.Within(p, q.Path) }), nil
	}
	version, isAsked := c.versionOf(h.Trigger, h.Version)
	if !isAsked {
		return false, nil
	}
	if c.Version != "" && c.Version != version {
		return false, fs.Errorf("version", fs.KindInvalid, q.Version+" of "+q.Trigger,
			"the prefix matches several versions: give more characters")
	}
	c.Version = version
	return true, nil
}

// versionOf reports whether a call is of the request's function and version, and returns the whole
// ID of that. A function that has been renamed since has the call under both names.
func (c *chooser) versionOf(trigger, version string) (id string, isAsked bool) {
	if trigger == c.q.Trigger && strings.HasPrefix(version, c.q.Version) {
		return version, true
	}

	trigger, version = c.callers.Of(trigger, version)
	return version, trigger == c.q.Trigger && strings.HasPrefix(version, c.q.Version)
}

func inEffect(h *state.Hold) uint64 {
	if h.UndoneBy != 0 {
		return 0
	}
	return 1
}

// addWithFolders selects a record, and the later removals of its folders.
func (c *chooser) addWithFolders(h *state.Hold) {
	c.todo = append(c.todo, h.Num)
	for i := range h.Steps {
		c.needed[h.Steps[i].Dir()] = true
	}
}
