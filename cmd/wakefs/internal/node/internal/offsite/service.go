package offsite

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite/repo"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/meta"
)

// Options configure a Service. All are required.
type Options struct {
	Meta    *meta.Node // this node's replica
	Session fs.Meta    // follows the leader
	Trust   *trust.Authority
	Stripes *client.Stripes
	Dial    Dialer
	// FetchFromLeader calls Fetch on the leader, if that is another node.
	FetchFromLeader func(ctx context.Context, id fs.StripeID, off int, dst []byte) error

	Janitor func() *client.Janitor // is called only by Run
	Busy    func() bool            // reports whether programs use this node's mount
	Clock   func() int64           // ns since the Unix epoch
	Log     *slog.Logger
}

// Service is the off-site copy as one node sees it. It is safe for concurrent use. Only Fetch, Tick
// and Run work on a node that does not lead.
type Service struct {
	o      Options
	target atomic.Pointer[target] // the last one that was used
	status tracker

	stripeCache  cache[fs.StripeID, []byte]
	salvageCache cache[fs.StripeID, salvaged]
	pieceCache   cache[repo.Hash, []byte]

	wakeWriter, wakeRefill chan struct{} // capacity 1
	syncs                  chan *syncRequest

	setting sync.Mutex // held by Set and Off, also while they use the bucket
	// turn is held while the writer works, and interrupt cancels that work.
	turn      chan struct{}
	interrupt atomic.Pointer[context.CancelCauseFunc]
	writer    *writer // guarded by turn
}

// New returns a Service. It has no timer of its own: see Tick.
func New(o Options) *Service {
	return &Service{
		o: o, syncs: make(chan *syncRequest), turn: make(chan struct{}, 1),
		wakeWriter: make(chan struct{}, 1), wakeRefill: make(chan struct{}, 1),
	}
}

func (s *Service) now() time.Time { return time.Unix(0, s.o.Clock()).UTC() }

// Tick lets Run look for work, if this node leads and has a copy. Call it about once a second.
func (s *Service) Tick() {
	s.stripeCache.expire()
	s.salvageCache.expire()
	s.pieceCache.expire()
	if !s.o.Meta.Leads() {
		return
	}
	term, err := s.o.Meta.Term()
	if err == nil {
		_, err = s.targetIn(term)
	}
	if err != nil {
		return // Status reports it
	}
	s.status.observe(term)
	for _, wake := range []chan struct{}{s.wakeWriter, s.wakeRefill} {
		select {
		case wake <- struct{}{}:
		default:
		}
	}
}

// Run does the background work until ctx ends.
func (s *Service) Run(ctx context.Context) {
	var refilling sync.WaitGroup
	refilling.Go(func() { s.runRefill(ctx) })
	defer refilling.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wakeWriter:
			_ = s.withWriter(ctx, (*writer).doWhatIsDue) // Status reports it
		case q := <-s.syncs:
			q.done <- s.withWriter(ctx, func(w *writer, ctx context.Context) (err error) {
				q.result, err = w.sync(ctx, q.check)
				return err
			})
		}
	}
}

// withWriter calls work with the writer for the present term and settings.
func (s *Service) withWriter(ctx context.Context, work func(*writer, context.Context) error) error {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s.interrupt.Store(&cancel)

	term, err := s.o.Meta.Term()
	if err != nil {
		return err
	}
	t, err := s.targetIn(term)
	if err != nil {
		return err
	}
	if t.Browse {
		return errReadOnly
	}
	if t.ReadOnly {
		return cmp.Or(s.recordWait(ctx, term), errReadOnly)
	}
	if s.writer == nil || s.writer.term != term || !bytes.Equal(s.writer.sealed, t.sealed) {
		if s.writer, err = s.newWriter(ctx, term, t); err != nil {
			return err
		}
	}
	defer s.status.setProgress(nil)
	if err = work(s.writer, ctx); err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

var errInterrupted = errors.New("the settings of the off-site copy were changed meanwhile; try again")

// stopWriter ends the writer's work, and lets no other begin until resume is called.
func (s *Service) stopWriter(ctx context.Context) (resume func(), err error) {
	for {
		if cancel := s.interrupt.Load(); cancel != nil {
			(*cancel)(errInterrupted)
		}
		select {
		case s.turn <- struct{}{}:
			s.writer = nil
			s.status.reset()
			return func() { <-s.turn }, nil
		case <-time.After(100 * time.Millisecond): // other work had just begun
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

type syncRequest struct {
	check  bool
	result admin.OffsiteSync
	done   chan error // capacity 1
}

// progressInterval is how often Sync reports.
const progressInterval = 250 * time.Millisecond

// Sync makes a point with all changes that were accepted before the call, and passes the progress
// and then the result to report. The round goes on if ctx ends.
func (s *Service) Sync(ctx context.Context, q admin.OffsiteSyncRequest, report func(admin.OffsiteSync) error) error {
	request := &syncRequest{check: q.Check, done: make(chan error, 1)}
	tick := time.NewTicker(progressInterval)
	defer tick.Stop()
	for queue := s.syncs; ; {
		select {
		case queue <- request:
			queue = nil
		case err := <-request.done:
			if err != nil {
				return err
			}
			return report(request.result)
		case <-tick.C:
			if err := report(admin.OffsiteSync{Progress: s.status.get().progress}); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
