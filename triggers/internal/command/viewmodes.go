package command

import (
	"errors"
	"io/fs"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A result gets the permissions of its sources. But if a command line closes one to the group or to
// others, by its mode or its umask, it stays closed, as in the terminal. Functions of release 0.8.0
// and earlier may rely on the sources alone, as when they move a file of mktemp into place.

// closedXattr marks a result that its program has closed. One that is closed only for its sources
// must open again with them.
const closedXattr = "user.wakefs.closed"

// noteMode records the permissions that the program has chosen for a file or directory.
func (v *view) noteMode(n *node, perm fs.FileMode) {
	if !v.isStrict() || v.typed.Names == "" {
		return
	}

	n.withheld = 0
	for _, class := range []fs.FileMode{0o070, 0o007} {
		if mayRead := perm&class&0o044 != 0; !mayRead {
			n.withheld |= class &^ perm
		}
	}
}

// recallMode notes the mode of an earlier result that the program overwrites, if it was its choice.
func (v *view) recallMode(n *node) error {
	if n.attr.Mode&0o044 == 0o044 {
		return nil
	}

	_, err := v.call.Host.GetXattr(n.path(), closedXattr)
	if err == nil {
		v.noteMode(n, n.attr.Mode)
	}
	if errors.Is(err, wake.ErrNoXattr) || errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return err
}

// withhold takes from a result what its program has not given.
func (v *view) withhold(n *node) error {
	if n.withheld == 0 || script.Within(n.path(), wake.WorkDir) {
		return nil
	}

	a, err := v.call.Host.Stat(n.path(), false)
	if err == nil && a.Mode.IsRegular() {
		err = v.call.Host.SetXattr(n.path(), closedXattr, nil, 0)
	}
	if err != nil {
		return err
	}
	return v.call.Host.SetAttr(n.path(), wake.Change{Mode: new(a.Mode &^ fs.ModeType &^ n.withheld)})
}
