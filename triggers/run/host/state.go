package host

import (
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/script"
)

// A function that declares stateRoot/NAME, with its own name, for writing may create that directory
// even if its owner may not write stateRoot or the root. A transaction has only its owner's rights,
// so the node creates the directory outside of it. A call that has found the name missing then
// conflicts, and is repeated.

const stateRoot = "/state"

// StateOf returns the path of a function's state directory.
func StateOf(function string) string { return stateRoot + "/" + function }

// withinState reports whether a path is in a function's state directory, or in the folder that its
// parameter State names instead.
func withinState(spec *script.Spec, name string) bool {
	return script.Within(name, StateOf(spec.Name)) || slices.ContainsFunc(spec.Params, func(p funcapi.Param) bool {
		return p.Name == "State" && p.Kind == "folder" && len(p.Value) > 1 && script.Within(name, p.Value)
	})
}

// OfferState lets the call create its function's state directory. It must precede the call's reads,
// and is not for previews, which change nothing and may have any name.
func (h *Host) OfferState(spec *script.Spec) {
	dir := StateOf(spec.Name)
	if h.cred.UID == 0 || !slices.Contains(spec.Write, dir) {
		return
	}

	h.state = dir
	if len(spec.TCP)+len(spec.HTTP) > 0 { // a repetition would tell a server everything twice
		_ = h.makeState() // if the call needs the directory, its Mkdir reports the error
	}
}

func (h *Host) leadsToState(name string) bool {
	return h.state != "" && (name == h.state || name == stateRoot)
}

// makeState creates the state directory for the function's owner alone, and stateRoot if that is
// missing. Errors: KindExists if the name is taken, KindAccess if stateRoot is a link or a user's.
func (h *Host) makeState() error {
	root, err := h.meta.GetAttr(h.ctx, fs.RootIno)
	if err != nil {
		return err
	}

	// The owner of the root is root, or the user whose own node this is.
	parent, err := h.meta.Lookup(h.ctx, fs.RootIno, path.Base(stateRoot))
	if fs.KindOf(err) == fs.KindNotFound {
		err = h.makeFor(root.UID, root.GID, fs.RootIno, stateRoot, 0o755)
		if err == nil || fs.KindOf(err) == fs.KindExists {
			parent, err = h.meta.Lookup(h.ctx, fs.RootIno, path.Base(stateRoot))
		}
	}
	if err != nil {
		return err
	}
	if !parent.IsDir() || parent.UID != 0 && parent.UID != root.UID {
		return fs.E("mkdir", fs.KindAccess, h.state, nil)
	}

	switch _, err := h.meta.Lookup(h.ctx, parent.Ino, path.Base(h.state)); {
	case err == nil:
		return fs.E("mkdir", fs.KindExists, h.state, nil)
	case fs.KindOf(err) != fs.KindNotFound:
		return err
	}
	return h.makeFor(h.cred.UID, h.cred.GID, parent.Ino, h.state, 0o700)
}

// makeFor creates a directory as root and gives it to a user, in one step.
func (h *Host) makeFor(uid, gid uint32, parent fs.Ino, name string, mode uint32) error {
	ino, _, err := h.meta.Alloc(h.ctx)
	if err != nil {
		return err
	}

	_, err = h.meta.Propose(h.ctx, &fs.Tx{Time: h.clock(), Ops: []fs.Op{
		&fs.Create{Parent: parent, Name: path.Base(name), Ino: ino, Mode: fs.ModeDir | mode},
		&fs.SetAttr{Ino: ino, Set: fs.SetUID | fs.SetGID | fs.SetMode, UID: uid, GID: gid, Mode: mode},
	}}, fs.Accepted)
	return err
}
