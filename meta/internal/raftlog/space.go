package raftlog

import (
	"errors"
	"time"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/wal"
)

// When the disk is nearly full, Txs that need space are refused before anything is written. Reads
// and Txs that free space continue. The reserve is for those Txs, and for the store's compactions.
//
// Only the leader refuses Txs, so a full leader hands over to a voter that has room, if there is
// one. A full follower lives on its reserve. When that is used up it rejects entries, and catches
// up once there is space.
const (
	spaceInterval = time.Second
	maxSpaceStep  = 4 << 20 // bytes of log between two checks
)

// watchSpace checks the free space, and relieves a full leader. It is called periodically.
func (l *Log) watchSpace() {
	l.checkSpace()
	if l.host.Leads() && l.canBeRelieved() {
		l.relieve(l.requestTransfer)
	}
}

// reliefInterval is how many election timeouts pass between two handovers for lack of space. If a
// handover does not help, the node thus still serves reads and deletions.
const reliefInterval = 20

// canBeRelieved reports whether this leader is full and should hand over. The successor must have
// twice the reserve free, so the leadership does not bounce between nearly full voters.
func (l *Log) canBeRelieved() bool {
	if !l.full.Load() {
		return false
	}
	if last := l.relievedAt.Load(); last != nil && time.Since(*last) < reliefInterval*l.cfg.Election {
		return false
	}
	_, ok := l.fitSuccessor()
	return ok
}

// relieve ends the term of a full leader with transfer.
func (l *Log) relieve(transfer func() error) {
	l.cfg.Logger.Warn("handing the leadership to a node whose metadata disk has free space")
	if err := transfer(); err != nil {
		l.cfg.Logger.Info("the leadership transfer failed; the voters hold an election", "err", err)
	}
	now := time.Now()
	l.relievedAt.Store(&now)
}

var errUnwritable = errors.New("this node cannot write its raft log: free some space on the disk of its data directory")

// maxRetryPause exceeds the time after which a leader sends rejected entries again.
const maxRetryPause = 15 * time.Second

// withBallast calls write, and once more without the ballast if the disk is full.
func (l *Log) withBallast(write func() error) error {
	err := write()
	if disk.IsFull(err) && l.ballast.Release() {
		err = write()
	}
	return err
}

// whenThereIsSpace is withBallast for a write that must not fail. Once raft runs, it waits for
// space, until the log halts. Some file systems take a while to free that of the ballast.
func (l *Log) whenThereIsSpace(write func() error) error {
	for waited := false; ; waited = true {
		err := l.withBallast(write)
		waits := disk.IsFull(err) && l.transport.raft.Load() != nil
		if waits || waited {
			l.noteWrite(err)
		}
		if !waits {
			return err
		}
		select {
		case <-l.halted:
			return err
		case <-time.After(spaceInterval):
		}
	}
}

// noteWrite records whether a write to the log has found space.
func (l *Log) noteWrite(err error) {
	if disk.IsFull(err) {
		if now := time.Now(); l.refusedAt.Swap(&now) == nil {
			l.cfg.Logger.Error("the metadata disk has no space for the raft log; this node resumes when it has", "err", err)
		}
	} else if err == nil && l.refusedAt.Load() != nil {
		l.refusedAt.Store(nil)
		l.cfg.Logger.Warn("the raft log can be written again")
	}
}

// checkSpace updates the levels of shortage. The disk is full if less than the reserve is free, or
// if the ballast was released and does not fit again.
func (l *Log) checkSpace() {
	s, err := l.walDir.Space()
	if err != nil {
		l.cfg.Logger.Warn("cannot determine the free space of the metadata disk", "err", err)
		return
	}
	keep := reserve(l.cfg.Reserve, s)
	l.lowSpace.Store(s.Free < 4*keep)
	full := s.Free < keep
	if !l.ballast.Allocated() {
		full = s.Free < 2*keep || l.ballast.Allocate(int64(keep)) != nil
	}
	l.nearlyFull.Store(full || Low(l.cfg.Reserve, s))
	if at := l.refusedAt.Load(); at != nil && !full && time.Since(*at) > maxRetryPause {
		l.refusedAt.CompareAndSwap(at, nil) // it is no longer sent entries
	}
	if full != l.full.Swap(full) {
		what := "the metadata disk has free space again"
		if full {
			what = "the metadata disk is full: new files are refused until space is freed or another node leads"
		}
		l.cfg.Logger.Warn(what, "full", full, "free", s.Free)
	}
	if !full {
		l.reclaimer.releaseWriters(false)
	}
}

// reserve returns the space to keep free, which is less on a small disk.
func reserve(want int64, s disk.Space) uint64 { return min(uint64(want), s.Total/16) }

// Low reports whether a disk is full, or soon will be, for a node with the given Config.Reserve.
func Low(want int64, s disk.Space) bool { return s.Free < LowMark(want, s) }

// LowMark returns the free space below which a disk is Low, in bytes.
func LowMark(want int64, s disk.Space) uint64 { return 2 * reserve(want, s) }

// DiskFull reports whether the host should refuse Txs that make the state grow. A leader that
// is about to hand over takes them from its reserve, so that programs notice nothing.
func (l *Log) DiskFull() bool { return l.full.Load() && !l.canBeRelieved() }

// LowOnSpace reports whether the disk has less than four times the reserve free.
func (l *Log) LowOnSpace() bool { return l.lowSpace.Load() }

// scaleTo shrinks the limits of the log on a small disk. The log then takes about a sixth of it.
func (l *Log) scaleTo(s disk.Space) {
	share := func(part uint64) int64 { return int64(max(s.Total/part, 64<<10)) }
	l.cfg.SnapshotBytes = min(l.cfg.SnapshotBytes, share(16))
	l.cfg.RetainBytes = min(l.cfg.RetainBytes, share(16))
	l.walOptions = wal.Options{Segment: min(16<<20, share(64)), Prepare: min(1<<20, share(256))}
	l.spaceStep = min(l.spaceStep, share(128))
}
