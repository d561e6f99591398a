package meta

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// When the node's disk is nearly full, Txs that need more of it are refused before anything is written, while
// those that free some, and all reads, go on. What is kept back is for them, and for the store to
// tidy up with.
const (
	spaceInterval = time.Second
	spaceStep     = 4 << 20 // bytes of log after which to look again
)

// watchSpace looks at the disk from time to time.
func (l *raftLog) watchSpace() {
	l.n.every(func() time.Duration { return spaceInterval }, func(context.Context) { l.checkSpace() })
	l.n.every(func() time.Duration { return reclaimWhenFull }, l.reclaimSpace)
}

// checkSpace finds out whether the disk is full: there is less than the reserve, or the ballast was given up and there is no room for it.
func (l *raftLog) checkSpace() {
	s, err := l.walDir.Space()
	if err != nil {
		l.n.opts.Logger.Warn("free space of the metadata disk is not known", "err", err)
		return
	}
	keep := reserve(l.n.opts.Reserve, s)
	l.lowSpace.Store(s.Free < 4*keep)
	full := s.Free < keep
	if !l.ballast.Allocated() {
		full = s.Free < 2*keep || l.ballast.Allocate(int64(keep)) != nil
	}
	if full != l.n.full.Swap(full) {
		what := "there is room on the metadata disk again"
		if full {
			what = "the metadata disk is full: new files are refused until there is room on it"
		}
		l.n.opts.Logger.Warn(what, "full", full, "free", s.Free)
	}
}

const defaultReserve = 64 << 20

// Low tells whether the disk of a node's directory is full, or soon will be, with the default Reserve.
func Low(s disk.Space) bool { return s.Free < 2*reserve(defaultReserve, s) }

// reserve is the space to keep back, less on a small disk.
func reserve(want int64, s disk.Space) uint64 { return min(uint64(want), s.Total/16) }

// checkRoom refuses a Tx that makes the state grow while the disk is full. Errors: KindNoSpace.
func (n *Node) checkRoom(tx *fs.Tx) error {
	if !n.full.Load() {
		return nil
	}
	for _, op := range tx.Ops {
		switch o := op.(type) {
		case *fs.Create, *fs.Link, *fs.Commit, *fs.Clone, *fs.PutTrigger:
		case *fs.SetAttr: // who empties a file to write it anew would be left with nothing
			if o.Set&(fs.SetSize|fs.SetClose) != fs.SetSize || o.Size > 0 {
				continue
			}
		case *fs.SetXattr:
			if o.Flags&fs.XattrRemove != 0 {
				continue
			}
		default:
			continue
		}
		return fs.Errorf("propose", fs.KindNoSpace, n.opts.Name, "the metadata disk is full; delete files, or make room on it")
	}
	return nil
}
