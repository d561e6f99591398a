package undo

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
	"github.com/wakefs/wakefs/meta/state"
)

// selection is the records of a run, newest first.
type selection struct {
	Progress
	todo  []fs.TxNum
	again []fs.TxNum // calls whose events are to be queued, if they are undone by then
	gaps  []state.Gap
}

// candidate is a record that is selected, or a removal of a folder that a selected one may need.
type candidate struct {
	num    fs.TxNum
	folder fs.Ino   // if not 0, the record is selected only if this folder is needed
	needs  []fs.Ino // the folders in which it gives names back
}

// chooser examines the records, newest first.
type chooser struct {
	selection
	r          kv.Reader
	q          *Request
	candidates []candidate
	oldest     int64 // the time of the oldest record that the request concerns
}

func choose(r kv.Reader, q *Request) (selection, error) {
	c := chooser{r: r, q: q, oldest: math.MaxInt64}
	var failed error
	err := state.EachHold(r, 0, math.MaxUint64, true, func(h *state.Hold) bool {
		if !h.IsSnapshot() && h.Time >= q.Since {
			failed = c.examine(h)
		}
		return failed == nil // each record has the date of its writer's clock, so they are in no order
	})
	if err = cmp.Or(err, failed); err != nil {
		return selection{}, err
	}
	// A folder is removed after its entries, so the oldest records say first what they need.
	needed := map[fs.Ino]bool{}
	for _, k := range slices.Backward(c.candidates) {
		if k.folder == 0 || needed[k.folder] {
			c.todo = append(c.todo, k.num)
			for _, dir := range k.needs {
				needed[dir] = true
			}
		}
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
		if removedFolder && h.UndoneBy == 0 && c.q.Trigger == "" {
			c.candidates = append(c.candidates, candidate{h.Num, h.Steps[0].Ino, foldersOf(h)})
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
	if c.q.Again && !h.Requeued {
		c.again = append(c.again, h.Num)
	}
	switch {
	case h.UndoneBy != 0:
		c.Already++
	case c.q.Trigger != "":
		c.candidates = append(c.candidates, candidate{num: h.Num})
	default:
		c.candidates = append(c.candidates, candidate{num: h.Num, needs: foldersOf(h)})
	}
	return nil
}

// examineUndo selects an undo that is in effect, if the request concerns what that took back.
func (c *chooser) examineUndo(h *state.Hold) error {
	if h.Kind != state.UndoRecord || h.UndoneBy != 0 {
		return nil
	}
	first, err := state.GetHold(c.r, h.Undoes)
	if err != nil {
		return unlessMissing(err)
	}
	if first.Kind != state.RemovalRecord && (first.Kind != state.CallRecord || c.q.Trigger == "" && !c.q.Calls) {
		return nil
	}
	inside, err := c.concerns(&first)
	if inside {
		c.candidates = append(c.candidates, candidate{num: h.Num})
	}
	return err
}

// concerns reports whether a record is of the request's function and version, or below its path.
func (c *chooser) concerns(h *state.Hold) (bool, error) {
	q := c.q
	if q.Trigger == "" {
		return slices.ContainsFunc(h.Paths(), func(p string) bool { return state.Within(p, q.Path) }), nil
	}
	if h.Trigger != q.Trigger || !strings.HasPrefix(h.Version, q.Version) {
		return false, nil
	}
	if c.Version != "" && c.Version != h.Version {
		return false, fs.Errorf("version", fs.KindInvalid, q.Version+" of "+q.Trigger,
			"the prefix matches several versions: give more characters")
	}
	c.Version = h.Version
	return true, nil
}

func inEffect(h *state.Hold) uint64 {
	if h.UndoneBy != 0 {
		return 0
	}
	return 1
}

func foldersOf(h *state.Hold) (list []fs.Ino) {
	for i := range h.Steps {
		list = append(list, h.Steps[i].Dir())
	}
	return slices.Compact(list)
}
