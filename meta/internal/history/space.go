package history

import (
	"context"
	"strconv"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Automatic history lives in free space. When that is short, holds without a name are evicted until
// it is not; see evict.go. If nothing is left to gain, history is paused, so that deleting a file
// frees its space.

// Space is the space on the disks.
type Space struct {
	// Capacity and Free are those of the data disks, in bytes of user data. Dead stripes and
	// garbage count as free.
	Capacity, Free uint64
	// Cheap is Free without the garbage in stripes that are at least half live.
	Cheap   uint64
	Partial bool // some disks are missing from these measurements

	MetadataCapacity uint64 // bytes of the leader's metadata disk; 0 if it has none
	MetadataLow      bool   // it is full, or soon will be
}

const (
	// History leaves reservePercent of the data disks free, but no more than maxReserve bytes.
	reservePercent = 15
	maxReserve     = 16 << 30
	// writersNeed is the room, in bytes, for the stripes in flight on small disks.
	writersNeed = 16 * fs.MaxStripe
	// metadataShare is the inverse of the part of the metadata disk that history may take.
	metadataShare = 10
	// trifle is how many bytes of metadata are not worth freeing.
	trifle = 1 << 20
	// settleTime is how long it takes until the disks report the space of stripes that have died.
	settleTime = 3 * time.Second
	// freeingTime is how long that may take on busy disks.
	freeingTime = 12 * time.Second
	// partialWait is how long a shortage must last if disks are missing from the measurements,
	// which after an election or a restart is a matter of seconds.
	partialWait = 20 * time.Second
)

func (s *Space) reserve() uint64 { return min(s.Capacity/100*reservePercent, maxReserve) }

// shortfall returns how many bytes history should give up. It leaves its reserve free. It also
// gives way when writers outrun the cleaner, which would otherwise copy it again and again. Missing
// disks may return with their space, so meanwhile it stays until writers are about to run out.
func (s *Space) shortfall() uint64 {
	switch reserve := s.reserve(); {
	case s.Partial && s.Cheap >= max(reserve/4, writersNeed):
		return 0
	case s.Free < reserve:
		return reserve + reserve/4 - s.Free
	case s.Cheap < reserve/4:
		return reserve/2 - s.Cheap
	}
	return 0
}

// Short reports whether history is evicted to free space on the data disks.
func (s *Space) Short() bool { return s.shortfall() > 0 }

// metadataLimit returns how many bytes of metadata history may take.
func (s *Space) metadataLimit() uint64 {
	if s.MetadataLow {
		return trifle
	}
	if s.MetadataCapacity == 0 {
		return ^uint64(0)
	}
	return s.MetadataCapacity / metadataShare
}

func (k *Keeper) uptime() time.Duration { return time.Since(k.started) + 1 }

func (k *Keeper) freedWithin(d time.Duration) bool {
	at := time.Duration(k.freedAt.Load())
	return at != 0 && k.uptime()-at < d
}

// Reclaiming reports whether full data disks are about to have space again; see fs.ClusterMap.
// It needs the present counters, because a fast writer can delete files and fill the disks between
// two passes. Orphans become reclaimable once they are reaped; if they stay, history is paused.
func (k *Keeper) Reclaiming(c *state.Counters) bool {
	if k.frozen.Load() {
		return false
	}
	willBeReaped := c.History.Mode == fs.HistoryOn && c.Orphans > 0
	return c.History.Reclaimable > Crumbs || willBeReaped || k.reclaimable.Load() || k.freedWithin(freeingTime)
}

// giveWay releases holds while space is short, and pauses or resumes history.
func (k *Keeper) giveWay(ctx context.Context, until time.Time) error {
	s, err := k.host.Space()
	if err != nil {
		return err
	}
	h, err := k.counters()
	if err != nil {
		return err
	}
	pinned, err := k.host.Pinned()
	if err != nil {
		return err
	}
	missing := uint64(0) // bytes on the data disks
	switch {
	case s.shortfall() == 0:
		k.term.shortAt = time.Time{}
	case k.term.shortAt.IsZero() && s.Partial:
		k.term.shortAt = time.Now()
	case s.Partial && time.Since(k.term.shortAt) < partialWait, k.freedWithin(settleTime):
	default:
		missing = s.shortfall()
	}
	// History that is not known to pin any bytes stays, unless the disks are all but full. It may
	// pin some in stripes that clones share.
	desperate, before := missing > 0 && s.Free < s.reserve()/16, pinned
	freed := func() uint64 { return before - min(pinned, before) }
	tooMuchMetadata := func() bool { return h.ImageBytes+h.RecordBytes > s.metadataLimit() }
	short := func() bool {
		mayPinShared := desperate && h.ImageBytes > trifle
		mayFree := pinned > Crumbs || mayPinShared
		needsDataSpace := freed() < missing && mayFree
		return needsDataSpace || tooMuchMetadata()
	}
	released := 0
	for batch := 1; short() && err == nil; batch = min(2*batch, batchHolds) {
		var n int
		if n, err = k.evict(ctx, tooMuchMetadata(), batch, until); err != nil {
			break
		}
		last := h
		h, err = k.counters()
		if err == nil {
			pinned, err = k.host.Pinned()
		}
		if n == 0 && h.Images == last.Images {
			break // named snapshots hold the rest
		}
		released += n
		if !time.Now().Before(until) {
			k.Kick()
			break
		}
	}
	if freed() > 0 {
		k.freedAt.Store(int64(k.uptime()))
	}
	if err == nil && released > 0 {
		err = k.noteGaveWay(ctx, &s, missing == 0)
	}
	if err != nil {
		return err
	}
	stuck := missing > 0 && pinned <= Crumbs && freed() < missing && s.Free+freed() < s.reserve()
	if !stuck {
		k.term.stuckAt = time.Time{}
	} else if k.term.stuckAt.IsZero() {
		k.term.stuckAt = time.Now()
	}
	awaitsReaper := k.term.orphans && time.Since(k.term.stuckAt) < freeingTime
	stuck = stuck && !awaitsReaper
	return k.pauseOrResume(ctx, h.Mode, &s, stuck || s.MetadataLow)
}

func (k *Keeper) pauseOrResume(ctx context.Context, mode fs.HistoryMode, s *Space, pause bool) error {
	op := &fs.SetHistory{From: mode}
	switch {
	case mode == fs.HistoryOn && pause:
		op.Mode = fs.HistoryPaused
		k.cfg.Logger.Warn("history is paused until there is more free space: deleted files cannot be brought back",
			"free", humanize.IBytes(s.Free), "needs", humanize.IBytes(s.reserve()), "metadata_disk_full", s.MetadataLow)
	case mode == fs.HistoryPaused && !s.MetadataLow && s.Capacity > 0 && s.Free >= s.reserve()+s.reserve()/4:
		op.Mode = fs.HistoryOn
		k.cfg.Logger.Info("history is resumed", "free", humanize.IBytes(s.Free))
	default:
		return nil
	}
	return k.SetMode(ctx, op)
}

// gaveWayNote holds when history last gave way, in decimal ns.
const gaveWayNote = "history gave way"

// GaveWay returns when holds were last released to free space, to the minute, or the zero time.
func GaveWay(r kv.Reader) (time.Time, error) {
	note, err := state.Note(r, gaveWayNote)
	if ns, syntax := strconv.ParseInt(string(note), 10, 64); syntax == nil {
		return time.Unix(0, ns), err
	}
	return time.Time{}, err
}

func (k *Keeper) noteGaveWay(ctx context.Context, s *Space, forMetadata bool) error {
	now := k.cfg.Clock()
	op := &fs.PutNote{Name: gaveWayNote, Value: strconv.AppendInt(nil, now, 10)}
	var last time.Time
	err := k.host.Read(func(r kv.Reader) (err error) {
		if last, err = GaveWay(r); err == nil {
			op.Old, err = state.Note(r, gaveWayNote)
		}
		return err
	})
	if err != nil || time.Unix(0, now).Sub(last).Abs() < time.Minute {
		return err
	}
	k.cfg.Logger.Warn("space is short, so some automatic history was deleted; see `wakefs history`",
		"free", humanize.IBytes(s.Free), "metadata_disk_full", s.MetadataLow,
		"for_metadata", forMetadata)
	_, err = k.commit(ctx, false, op)
	return err
}
