package state

import (
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// Inputs tells what has become of the files of a function's undone calls.
type Inputs struct {
	r       kv.Reader
	trigger string
	ledger  ledger
	isKept  bool // its files have states
}

// InputsOf returns the Inputs of a function in a snapshot.
func InputsOf(r kv.Reader, trigger string) (*Inputs, error) {
	x := &Inputs{r: r, trigger: trigger}
	list, err := auditedFunctions(r, func(tr *fs.Trigger) bool {
		x.isKept = x.isKept || (tr.Name == trigger && hasArrivals(tr))
		return tr.Name == trigger
	})
	if len(list) > 0 {
		x.ledger = list[0].ledger
	}
	return x, wrapErr("undo", trigger, err)
}

// Each is OutcomesOf, and visits nothing if the function's files have no states.
func (x *Inputs) Each(visit func(*fs.Outcome) error) error {
	if !x.isKept {
		return nil
	}
	return OutcomesOf(x.r, x.trigger, visit)
}

// An InputNow is the present state of the file of an undone call.
type InputNow struct {
	Path     string // "" if the file has been deleted
	HasState bool   // Each visits it
	// Followed says that a later call which is in effect, or a person, has dealt with the file.
	Followed bool
	// Replaced says that a later content has the file, or the path of a deleted one.
	Replaced bool
}

// AddsUp reports whether the function has had effects that add up. A later content then does not
// stand for an earlier one.
func (x *Inputs) AddsUp() bool { return x.ledger.hasOnce }

// Of describes the file of one of a record's invocations, whose event IsAboutContent.
func (x *Inputs) Of(h *Hold, c *Call) (in InputNow, err error) {
	e := &c.Event
	list, err := getOutcomes(x.r, e.Ino)
	if err != nil {
		return in, err
	}
	in.HasState = x.isKept && e.Type == fs.EventArrive && list.count(x.ledger.id) > 0
	in.Followed = slices.ContainsFunc(list, func(o outcome) bool {
		isLater := o.call > c.ID && !o.isUndone()
		return o.ledger == x.ledger.id && (isLater || o.marks&markDismissed != 0)
	})

	_, atPath, err := entryAt(x.r, e.Path)
	if err != nil {
		return in, err
	}
	n, err := getInode(x.r, e.Ino)
	if err != nil || n.Nlink == 0 {
		in.Replaced = hasLaterContent(nil, atPath, h, e) || list.hasLetterFor(x.ledger.id, e)
		return in, unlessNotFound(err)
	}

	in.Replaced = hasLaterContent(n, atPath, h, e)
	in.Path = e.Path
	if atPath != e.Ino {
		in.Path, err = Path(x.r, e.Ino)
	}
	return in, err
}

// hasLaterContent is InputNow.Replaced for the file n of a record's event, which may be nil.
// atPath is the inode at the event's path, or 0.
func hasLaterContent(n *inode, atPath fs.Ino, h *Hold, e *fs.Event) bool {
	if n == nil || n.Nlink == 0 {
		return atPath != 0
	}
	// An undo brings Edited back, so the changes of the undone calls do not count.
	return n.IsRegular() && n.Edited > h.Num && n.Overwritten > e.Version
}

// SparedPath returns the present path of an invocation's file, if its call has spared the file the
// arrival under that name (outcome_once.go). It returns "" otherwise.
func SparedPath(r kv.Reader, c *Call) (string, error) {
	list, err := getOutcomes(r, c.Event.Ino)
	if !slices.ContainsFunc(list, func(o outcome) bool { return o.call == c.ID && o.marks&markSkippedAgain != 0 }) {
		return "", err
	}
	return Path(r, c.Event.Ino)
}

// IDsOf returns the ID of a function's version, or a prefix of that, and the IDs that the version
// had under the function's former names.
func (c Callers) IDsOf(trigger, version string) []string {
	ids := []string{version}
	for former, now := range c.now {
		if now.trigger == trigger && strings.HasPrefix(now.version, version) {
			ids = append(ids, former.version)
		}
	}
	return ids
}
