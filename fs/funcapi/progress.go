package funcapi

import (
	"fmt"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A Problem is something for which a function has said that it needs a person.
type Problem struct {
	Name  string    `json:"name"`
	Text  string    `json:"text"` // as private as the function's errors
	Since time.Time `json:"since"`
}

// PassProgress describes a pass that has not ended.
type PassProgress struct {
	Over      string    `json:"over"` // its globs
	Scheduled bool      `json:"scheduled,omitempty"`
	Started   time.Time `json:"started"`
	Total     uint64    `json:"total"`    // files
	Done      uint64    `json:"done"`     // files that were handled, skipped or given up
	Unqueued  uint64    `json:"unqueued"` // files that have no event yet
	// Canceled counts the files that get no call, because the pass was ended early.
	Canceled uint64 `json:"canceled,omitempty"`
	// Walking says that it is still looking for files.
	Walking bool `json:"walking,omitempty"`
	// Left is the time that the rest takes at the pace so far, in seconds. It is 0 if unknown.
	Left float64 `json:"left_seconds,omitempty"`
}

// An ImageOnNode says how far one node has come with the image of a function.
type ImageOnNode struct {
	Node    string `json:"node"`
	Ready   bool   `json:"ready"`
	Percent int    `json:"percent,omitempty"` // of the archive that it has read, while it unpacks
	Problem string `json:"problem,omitempty"` // why it takes no calls, and what to do
}

// IsUnpacking reports whether the node is on its way to take calls.
func (i ImageOnNode) IsUnpacking() bool { return !i.Ready && i.Problem == "" }

// Text describes the state for a person.
func (i ImageOnNode) Text() string {
	switch {
	case i.Ready:
		return fmt.Sprintf("node %s has the image", i.Node)
	case i.IsUnpacking():
		return fmt.Sprintf("node %s unpacks the image: %d%%", i.Node, i.Percent)
	}
	return fmt.Sprintf("node %s takes no calls: %s", i.Node, i.Problem)
}

// Stepping describes an event that is handled in steps.
type Stepping struct {
	ID    fs.InvocationID `json:"id"`
	Steps uint64          `json:"steps"` // how many have committed
}
