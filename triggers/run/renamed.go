package run

import (
	"context"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A request cannot be taken back. If a call that has sent its file conflicted because the file was
// renamed meanwhile, the arrival under the new name would send the file again. So such a call
// commits as if it had ended before the rename, and its record spares the file that arrival. If
// it goes on to move or remove the file, it finds the file under the former name.

// followsNames reports whether a function asks for renames, and so for a call under each name.
func followsNames(spec *script.Spec) bool {
	return slices.ContainsFunc(spec.Rules, func(r script.Rule) bool { return slices.Contains(r.Events, wake.Rename) })
}

// presentPath returns the path to which the file of an arrival has been renamed since a call began,
// or else name. A file that has left the rules is not the function's any more.
func (r *Runner) presentPath(ctx context.Context, spec *script.Spec, call []fs.Invocation, name string) string {
	i := slices.IndexFunc(call, func(inv fs.Invocation) bool { return inv.Event.Path == name })
	if i < 0 || call[i].Event.Type != fs.EventArrive || call[i].Event.Step > 0 || followsNames(spec) {
		return name
	}

	a, now, ok := r.hasOnlyMoved(ctx, &call[i].Event)
	if !ok || !a.IsRegular() || a.Nlink != 1 || !spec.Wakes(wake.Arrive, now, "") {
		return name
	}
	return now
}

// overRenames returns tx without the preconditions on the names of its files that have moved with
// their content and rights unchanged, or nil if there is none. A name that the call itself changes
// stays a precondition.
func (r *Runner) overRenames(ctx context.Context, spec *script.Spec, call []fs.Invocation, tx *fs.Tx) *fs.Tx {
	if followsNames(spec) || len(tx.Pre) == 0 || tx.Pre[0].Ino == 0 { // a read view has its own rules
		return nil
	}

	read := make(map[dentry]fs.Ino)
	for _, p := range tx.Pre {
		if p.Kind == fs.PreEntry {
			read[dentry{p.Ino, p.Name}] = p.Child
		}
	}

	former, moved := make(map[dentry]bool), make(map[fs.Ino]fs.Version)
	for i := range call {
		e := &call[i].Event
		way, ino := wayTo(read, e.Path)
		if e.Type != fs.EventArrive || e.Step > 0 || ino != e.Ino {
			continue
		}
		if a, _, ok := r.hasOnlyMoved(ctx, e); ok {
			moved[ino] = a.DataVersion
			for _, at := range way {
				former[at] = true
			}
		}
	}
	if len(moved) == 0 {
		return nil
	}
	for _, op := range tx.Ops {
		for _, at := range namesChangedBy(op) {
			delete(former, at)
		}
	}

	next := tx.Revised(nil, tx.Ops)
	for _, p := range tx.Pre {
		if content, isMoved := moved[p.Ino]; isMoved && p.Kind == fs.PreVersion && content <= p.Version {
			p.Kind, p.Version = fs.PreData, content
		}
		if p.Kind != fs.PreEntry || !former[dentry{p.Ino, p.Name}] {
			next.Pre = append(next.Pre, p)
		}
	}
	return next
}

type dentry struct {
	dir  fs.Ino
	name string
}

// wayTo returns the entries by which a call has found a path, and the inode there, or 0.
func wayTo(read map[dentry]fs.Ino, path string) (way []dentry, ino fs.Ino) {
	ino = fs.RootIno
	for name := range strings.SplitSeq(strings.TrimPrefix(path, "/"), "/") {
		way = append(way, dentry{ino, name})
		ino = read[dentry{ino, name}]
	}
	return way, ino
}

// hasOnlyMoved reports whether the file of an arrival has another path now, and the same owner and
// mode. After an error the call keeps its conflict.
func (r *Runner) hasOnlyMoved(ctx context.Context, e *fs.Event) (a fs.Attr, now string, ok bool) {
	a, err := r.o.Meta.GetAttr(ctx, e.Ino)
	if err != nil || a.Mode != e.Mode || a.UID != e.UID || a.GID != e.GID {
		return a, "", false
	}
	now, err = r.o.Meta.Path(ctx, e.Ino)
	return a, now, err == nil && now != e.Path
}

func namesChangedBy(op fs.Op) []dentry {
	switch o := op.(type) {
	case *fs.Unlink:
		return []dentry{{o.Parent, o.Name}}
	case *fs.Rename:
		return []dentry{{o.Parent, o.Name}, {o.NewParent, o.NewName}}
	}
	return nil
}
