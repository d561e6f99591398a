package command

import (
	"slices"

	"github.com/wakefs/wakefs/triggers/wake"
)

// A loop with >> opens and closes its file for each line. In the Host, each close would be an
// operation of the Tx and an extent of the file. So a file that the program comes back to stays
// open there. An error of its writes then shows later, and still fails the command.

// maxParked limits the files that stay open in the Host after the program has closed them.
const maxParked = 64

// park reports whether it keeps a file open that the program has closed.
func (v *view) park(n *node) bool {
	isPlain := n.flag&wake.OpenWrite != 0 && n.pending == (wake.Change{}) && n.path() != ""
	if !n.again || !isPlain {
		return false
	}

	if len(v.parked) == maxParked {
		v.detach(v.parked[0])
	}
	v.parked = append(v.parked, n)
	return true
}

func (v *view) unpark(n *node) {
	v.parked = slices.DeleteFunc(v.parked, func(p *node) bool { return p == n })
}

// closeParked must precede a change of a file's attributes, and the loss of a name. n may be nil.
func (v *view) closeParked(n *node) {
	if n != nil && n.opens == 0 {
		v.detach(n)
	}
}
