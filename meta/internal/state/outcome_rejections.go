package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// RejectionsStand reports whether one of the files that a trigger has last rejected in a row is
// still rejected. That holds for one that its call has deleted, since no person has seen it.
func RejectionsStand(r kv.Reader, trigger string) (bool, error) {
	f, err := auditedFunction(r, trigger)
	if err != nil || f == nil || slices.Contains(f.row[:], 0) {
		return true, wrapErr("files", trigger, err)
	}

	j := judge{r, new(QueueIndex)} // a file that is queued again stays rejected until its call
	for _, ino := range f.row {
		if rejected, err := j.isRejected(f, ino); rejected || err != nil {
			return true, wrapErr("files", trigger, err)
		}
	}
	return false, nil
}

// isRejected reports whether one of a file's names is rejected.
func (j *judge) isRejected(f *audited, ino fs.Ino) (rejected bool, err error) {
	n, err := getInode(j.r, ino)
	if err != nil || n.Nlink == 0 {
		return false, unlessNotFound(err)
	}

	judgeName := func(at nameIn) error {
		dir, err := Path(j.r, at.dir)
		if err != nil {
			return err
		}
		c, err := j.candidateOf(n, below(dir, at.name))
		if err != nil {
			return err
		}
		o, err := j.outcomeOf(f, new(place), &c)
		rejected = rejected || o.State == fs.FileRejected
		return err
	}
	if n.hasLinks() {
		err = eachLink(j.r, n, judgeName)
	} else {
		err = judgeName(nameIn{n.Parent, n.Name})
	}
	return rejected, err
}

// auditedFunction returns nil if a trigger has no live version.
func auditedFunction(r kv.Reader, trigger string) (*audited, error) {
	list, err := auditedFunctions(r, func(tr *fs.Trigger) bool { return tr.Name == trigger })
	if err != nil || len(list) == 0 {
		return nil, err
	}
	return &list[0], nil
}

// WayBack returns the renames that put a file that is aside, with the rest of its unit, where it
// was sent, and the removal of the file with its reason. It returns none if that place is not
// known, if a later file has been sent there, or if the unit would not arrive there as a whole.
func WayBack(r kv.Reader, o *fs.Outcome) (ops []fs.Op, err error) {
	f, err := auditedFunction(r, o.Trigger)
	if err != nil || f == nil || o.SentTo == "" || o.Superseded || !f.selects(&inode{Attr: o.Attr}, o.SentTo) {
		return nil, wrapErr("files", o.Path, err)
	}

	moves := [][2]string{{o.Path, o.SentTo}}
	for _, n := range f.needs {
		moves = append(moves, [2]string{f.matePath(n, o.Path), f.matePath(n, o.SentTo)})
	}
	if f.needsFolder && dirOf(o.Path) != dirOf(o.SentTo) {
		_, stayed, err := entryAt(r, dirOf(o.SentTo))
		if err != nil || stayed != 0 || baseOf(o.Path) != baseOf(o.SentTo) {
			return nil, wrapErr("files", o.Path, err)
		}
		moves = [][2]string{{dirOf(o.Path), dirOf(o.SentTo)}}
	}

	for i, m := range moves {
		from, moved, err := entryAt(r, m[0])
		to, taken, other := entryAt(r, m[1])
		switch err := orElse(err, other); {
		case err != nil:
			return nil, wrapErr("files", o.Path, err)
		// The head itself, or a mate that has stayed.
		case i > 0 && (m == moves[0] || (moved == 0 && taken != 0)):
		case moved == 0 || taken != 0 || to.dir == 0:
			return nil, nil
		default:
			ops = append(ops, &fs.Rename{Parent: from.dir, Name: from.name, NewParent: to.dir, NewName: to.name, NoReplace: true})
		}
	}

	removal, err := reasonRemoval(r, moves[0][0], o.Call)
	return append(ops, removal...), wrapErr("files", o.Path, err)
}

// reasonEnding is that of wake.Job.Failed.
const reasonEnding = ".error.txt"

// reasonRemoval removes the file with the reason of a rejection, if its call has written that.
func reasonRemoval(r kv.Reader, rejected string, call fs.InvocationID) ([]fs.Op, error) {
	at, ino, err := entryAt(r, rejected+reasonEnding)
	if err != nil || ino == 0 {
		return nil, err
	}

	made, err := GetProvenance(r, ino)
	if err != nil || made.Origin.Invocation != call {
		return nil, err
	}
	return []fs.Op{&fs.Unlink{Parent: at.dir, Name: at.name}}, nil
}
