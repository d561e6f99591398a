package meta

import (
	"runtime"

	"github.com/wakefs/wakefs/fs"
)

// A speculation's changes lie on top of the latest state, record by record. One that has replaced
// an extent of a file would read wrong data if that extent were then merged with its neighbors, and
// no precondition would notice, because moving data changes no version. So the extents of such a
// file keep their bounds while the speculation is open. Appends replace nothing.

// overwrites is the set of files in which one speculation may have replaced extents. The proposer's
// lock guards changes to it, and only the speculation makes them.
type overwrites struct{ files map[fs.Ino]struct{} }

// overwrittenBy returns the file in which an operation may replace extents, or 0.
func overwrittenBy(op fs.Op) fs.Ino {
	switch o := op.(type) {
	case *fs.Commit:
		if !o.Append && len(o.Extents) > 0 {
			return o.Ino
		}
	case *fs.SetAttr:
		if o.Set&fs.SetSize != 0 {
			return o.Ino
		}
	case *fs.Punch:
		return o.Ino
	case *fs.Clone:
		return o.Dst
	}
	return 0
}

// noteOverwrites must be called before the speculation applies operations. It then sees every move
// that was accepted earlier, and every later move sees the note.
func (s *speculation) noteOverwrites(ops []fs.Op) {
	n := s.svc.n
	for _, op := range ops {
		ino := overwrittenBy(op)
		if ino == 0 {
			continue
		}
		if s.overwrites == nil {
			s.overwrites = &overwrites{files: map[fs.Ino]struct{}{}}
			runtime.AddCleanup(s, n.dropOverwrites, s.overwrites) // not every caller closes its speculation
		}
		if _, known := s.overwrites.files[ino]; !known {
			n.proposer.Lock()
			s.overwrites.files[ino] = struct{}{}
			n.overwrites[s.overwrites] = true
			n.proposer.Unlock()
		}
	}
}

// dropOverwrites forgets what a speculation has overwritten. o may be nil.
func (n *Node) dropOverwrites(o *overwrites) {
	if o == nil {
		return
	}
	n.proposer.Lock()
	defer n.proposer.Unlock()
	o.files = nil
	delete(n.overwrites, o)
}

// isOverwrittenLocked implements state.Machine.Overwritten, under the proposer's lock.
func (n *Node) isOverwrittenLocked(ino fs.Ino) bool {
	for o := range n.overwrites {
		if _, ok := o.files[ino]; ok {
			return true
		}
	}
	return false
}
