// Package chunks implements the chunk server, which stores shards.
//
// Server serves one disk. It implements fs.ShardStore on a segment.Store, keeps moving averages of
// latency, queue length and errors, and runs a rate-limited scrub that verifies every shard over
// time. Disk reopens a server whose disk disappears and returns. Mem is an in-memory implementation
// with fault injection, for tests. Absent stands in for a server whose disk could not be opened, so
// that a node can start without it.
//
// A server fails if its disk does not pass a self-test in time (probe.go). Its callers then stop
// waiting for the disk (abandon.go).
//
// Subpackages: ec does erasure coding, segment stores shards on a disk, and conscience scores
// servers and chooses placement groups.
//
// A Server's only locks guard its statistics, and are leaves.
package chunks

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/chunks/segment"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// Options configure a Server. ID and Disk are required; other zero fields select the defaults.
type Options struct {
	ID      fs.ServerID
	Disk    disk.FS         // the data directory, for the server's exclusive use
	Segment segment.Options // for the store; both its OnCorrupt and the one below are called

	// called once for each corrupt shard; must not block or call the server
	OnCorrupt func(fs.ShardAddr)

	CPUIdle func() float64 // returns the node's idle CPU fraction, 0 to 1; default always 1

	// Indispensable reports whether nothing can go on without this disk. If it hangs then, calls
	// wait for it instead of failing. By default it never is.
	Indispensable func() bool

	// bytes per second that the scrub reads; default 8 MiB; negative disables it
	ScrubRate  int64
	ScrubEvery time.Duration // from the end of one scrub to the next; default 24 h
	ScrubDelay time.Duration // from opening to the first scrub; default 1 min
	ProbeEvery time.Duration // interval between checks that the disk is present; default 5 s

	Now    func() time.Time // default time.Now
	Logger *slog.Logger     // by default, logs are discarded
}

func (o Options) withDefaults() (Options, error) {
	if o.ID == 0 {
		return o, errors.New("no server ID")
	}
	if o.Disk == nil {
		return o, errors.New("no disk")
	}
	if o.CPUIdle == nil {
		o.CPUIdle = func() float64 { return 1 }
	}
	if o.Indispensable == nil {
		o.Indispensable = func() bool { return false }
	}
	if o.ScrubRate == 0 {
		o.ScrubRate = 8 << 20
	}
	if o.ScrubEvery == 0 {
		o.ScrubEvery = 24 * time.Hour
	}
	if o.ScrubDelay == 0 {
		o.ScrubDelay = time.Minute
	}
	if o.ProbeEvery == 0 {
		o.ProbeEvery = 5 * time.Second
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Segment.Logger == nil {
		o.Segment.Logger = o.Logger
	}
	if both, own := o.Segment.OnCorrupt, o.OnCorrupt; both == nil {
		o.Segment.OnCorrupt = own
	} else if own != nil {
		o.Segment.OnCorrupt = func(a fs.ShardAddr) { both(a); own(a) }
	}
	return o, nil
}

// Server is one chunk server. It implements fs.ShardStore.
type Server struct {
	opts     Options                       // immutable
	current  atomic.Pointer[segment.Store] // replaced when the index is rebuilt
	rebuilds atomic.Int64
	load     loadStats
	slow     atomic.Bool // see SetSlow

	readTrials chan struct{} // see requestReadTrial

	stop    context.CancelFunc
	closing <-chan struct{} // closed by stop
	stopped sync.WaitGroup
	scrubs  scrubState
}

var _ fs.ShardStore = (*Server)(nil)

// Open opens the chunk server in its data directory, and formats the directory if it is empty. It
// returns the same errors as segment.Open.
func Open(o Options) (*Server, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, fs.E("open chunk server", fs.KindInvalid, "", err)
	}
	store, err := segment.Open(o.Disk, o.Segment)
	if err != nil {
		return nil, err
	}
	s := &Server{opts: o, readTrials: make(chan struct{}, 1)}
	s.current.Store(store)
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.closing = ctx.Done()
	s.stopped.Add(2)
	go s.probe(ctx)
	go s.runReadTrials(ctx)
	if o.ScrubRate > 0 {
		s.stopped.Add(1)
		go s.scrub(ctx)
	}
	return s, nil
}

// Close stops the background work, waits for calls in flight, and makes everything durable. Later
// calls return KindUnavailable.
func (s *Server) Close() error {
	s.stop()
	s.stopped.Wait()
	return s.store().Close()
}

func (s *Server) store() *segment.Store { return s.current.Load() }

// ID returns the server's ID.
func (s *Server) ID() fs.ServerID { return s.opts.ID }

// UUID returns the UUID that was generated when the disk was formatted. It never changes.
func (s *Server) UUID() string { return s.store().UUID() }

// Put implements fs.ShardStore.
func (s *Server) Put(ctx context.Context, addr fs.ShardAddr, owner fs.Owner, data []byte) error {
	start := s.begin()
	s.load.beginWrite(start)
	err := s.put(ctx, addr, owner, data)
	now := s.opts.Now()
	s.load.end(now, err)
	s.load.endWrite(start, now, err)
	return err
}

func (s *Server) put(ctx context.Context, addr fs.ShardAddr, owner fs.Owner, data []byte) error {
	if !isAbandonable(ctx) {
		return s.store().Put(ctx, addr, owner, data)
	}
	private := bytes.Clone(data)
	return s.await(func() error { return s.store().Put(ctx, addr, owner, private) })
}

// Get implements fs.ShardStore.
func (s *Server) Get(ctx context.Context, addr fs.ShardAddr, off int, dst []byte) error {
	s.begin()
	err := s.get(ctx, addr, off, dst)
	s.load.end(s.opts.Now(), err)
	if err == nil && len(dst) > 0 {
		s.requestReadTrial()
	}
	return err
}

func (s *Server) get(ctx context.Context, addr fs.ShardAddr, off int, dst []byte) error {
	if len(dst) > 0 && !isAbandonable(ctx) {
		return s.store().Get(ctx, addr, off, dst)
	}
	private := make([]byte, len(dst))
	if err := s.await(func() error { return s.store().Get(ctx, addr, off, private) }); err != nil {
		return err
	}
	copy(dst, private)
	return nil
}

// Delete implements fs.ShardStore.
func (s *Server) Delete(ctx context.Context, addrs []fs.ShardAddr) error {
	s.begin()
	private := slices.Clone(addrs)
	err := s.await(func() error { return s.store().Delete(ctx, private) })
	s.load.end(s.opts.Now(), err)
	return err
}

// List implements fs.ShardStore.
func (s *Server) List(ctx context.Context, after fs.ShardAddr, limit int) ([]fs.ShardInfo, error) {
	s.begin()
	list, err := awaitResult(s, func() ([]fs.ShardInfo, error) { return s.store().List(ctx, after, limit) })
	s.load.end(s.opts.Now(), err)
	return list, err
}

// Verify implements fs.ShardStore.
func (s *Server) Verify(ctx context.Context, addr fs.ShardAddr) (fs.ShardInfo, error) {
	s.begin()
	info, err := awaitResult(s, func() (fs.ShardInfo, error) { return s.store().Verify(ctx, addr) })
	s.load.end(s.opts.Now(), err)
	return info, err
}

func (s *Server) begin() time.Time {
	now := s.opts.Now()
	s.load.begin(now)
	return now
}

// Status implements fs.ShardStore.
func (s *Server) Status(context.Context) (fs.ServerStatus, error) {
	st := s.store().Stats()
	out := fs.ServerStatus{
		ID: s.opts.ID, Capacity: st.Space.Total, Free: st.Space.Free,
		Shards: uint64(max(0, st.Shards)), LiveBytes: uint64(max(0, st.LiveBytes)),
		CPUIdle: s.opts.CPUIdle(),
	}
	out.Latency, out.Queue, out.ErrorRate = s.load.snapshot(s.opts.Now())
	out.Pace, out.ReadPace = s.load.recentPaces(s.opts.Now())
	out.Slow = s.slow.Load()
	if err := s.store().Failed(); err != nil {
		out.Failed = err.Error()
		out.Free = 0
	}
	return out, nil
}

// Stats returns the store's counters and totals.
func (s *Server) Stats() segment.Stats { return s.store().Stats() }

// HighestStripe returns the highest ID of any stripe that has a shard here, or 0.
func (s *Server) HighestStripe() (fs.StripeID, error) { return s.store().HighestStripe() }

// Corrupt returns the shards that are known to be corrupt, in no particular order. A shard leaves
// the list when it is put again or deleted.
func (s *Server) Corrupt() []fs.ShardAddr { return s.store().Corrupt() }

// Failed returns the reason why the server has stopped serving, or nil.
func (s *Server) Failed() error { return s.store().Failed() }

// Unwritable returns why the disk rejects writes although it has space and serves reads, or nil.
func (s *Server) Unwritable() error { return s.store().Unwritable() }

// Rebuilds returns how often the index was rebuilt since Open. Shards may be gone after that.
func (s *Server) Rebuilds() int64 { return s.rebuilds.Load() }

// reopen rebuilds the index from the segments if the store failed because of it. In the meantime
// calls return KindUnavailable, and other disks serve them. It returns false if the store has
// failed permanently.
func (s *Server) reopen(ctx context.Context) bool {
	old := s.store()
	if !old.IndexDamaged() || old.Close() != nil || !old.Released() {
		return false
	}
	o := s.opts.Segment
	o.NewIndex = true
	store, err := segment.Open(s.opts.Disk, o)
	if err != nil {
		s.opts.Logger.Error("rebuilding the disk's index failed, and will be retried at the next start", "err", err)
		return false
	}
	s.rebuilds.Add(1)
	s.current.Store(store)
	s.opts.Logger.Warn("rebuilt the disk's corrupt index")
	return ctx.Err() == nil
}

// Absent is a server that cannot be used, for example because its disk is missing. Its calls return
// KindUnavailable.
type Absent struct {
	ID  fs.ServerID
	Err error // the reason
}

var _ fs.ShardStore = Absent{}

func (a Absent) err() error {
	return fs.E("chunk server", fs.KindUnavailable, fmt.Sprint(a.ID), a.Err)
}

// Put implements fs.ShardStore.
func (a Absent) Put(context.Context, fs.ShardAddr, fs.Owner, []byte) error { return a.err() }

// Get implements fs.ShardStore.
func (a Absent) Get(context.Context, fs.ShardAddr, int, []byte) error { return a.err() }

// Delete implements fs.ShardStore.
func (a Absent) Delete(context.Context, []fs.ShardAddr) error { return a.err() }

// List implements fs.ShardStore.
func (a Absent) List(context.Context, fs.ShardAddr, int) ([]fs.ShardInfo, error) {
	return nil, a.err()
}

// Verify implements fs.ShardStore.
func (a Absent) Verify(context.Context, fs.ShardAddr) (fs.ShardInfo, error) {
	return fs.ShardInfo{}, a.err()
}

// Status implements fs.ShardStore. It reports why the server is absent.
func (a Absent) Status(context.Context) (fs.ServerStatus, error) {
	return fs.ServerStatus{ID: a.ID, Failed: a.err().Error()}, nil
}
