// Package objects maps buckets and objects to folders and files. It knows nothing of HTTP.
//
// A bucket is a folder in the root, and a key is a path below it. Each change walks the path,
// builds one Tx whose preconditions say what it saw, and starts over if they fail. Errors are those
// of package fault, or of the file system for fault.From to translate.
//
// An upload over a file clears setuid and setgid. An uploader who may not write that file becomes
// its owner. New folders below a setgid one that its group may write are writable for the group
// too. A folder that an upload has made stays once it is moved or gets attributes. Unfinished
// uploads count against quotas.
//
// For a condition with another date than the mtime, a later move or change of attributes counts as
// a change. A program's copy with all attributes has the upload's headers while it keeps its size
// and mtime.
package objects

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

// Options configure a Store.
type Options struct {
	// Writer proposes, and Reader answers. They are two sessions, because a session sees its own
	// Txs before they are durable.
	Writer, Reader fs.Meta
	Stripes        *client.Stripes
	Inlined        func(fs.Ino) // see client.Options
	Clock          func() int64 // ns since the Unix epoch
	Log            *slog.Logger
}

// Store is the objects of a file system. It is safe for concurrent use.
type Store struct {
	// MaxReceipts is how many receipts a Sweep leaves at most. It must not change during one.
	MaxReceipts int

	o         Options
	durable   *client.Client // of Options.Reader
	files     *client.Client // of the writer
	proposals chan struct{}  // a semaphore
	streams   chan struct{}  // a semaphore for reads with large buffers
	sums      sumCache

	// idle has the open uploads that the last Sweep found abandoned, with their times. Only Sweep
	// uses it.
	idle map[fs.Ino]int64

	// tenure is the last known one, or nil. The writer's session reads versions that a change of
	// leader may lose and then reuse, so a Tx that depends on them has fs.Tx.ReadIn.
	tenure atomic.Pointer[fs.Tenure]

	mu   sync.Mutex
	held map[fs.Ino]int // files that must outlive their names
}

const (
	maxProposals = 256 // well within a session's deduplication window
	maxTries     = 32  // of a change that others get in the way of
	// metaTimeout is how long a request waits for the metadata, as during an election.
	metaTimeout = 30 * time.Second
)

// New returns a Store. The caller must call Run.
func New(o Options) *Store {
	s := &Store{
		o: o, proposals: make(chan struct{}, maxProposals), streams: make(chan struct{}, maxStreams),
		held: map[fs.Ino]int{}, MaxReceipts: defaultMaxReceipts,
	}
	s.durable = client.New(client.Options{Meta: o.Reader, Stripes: o.Stripes, Clock: o.Clock})
	s.files = client.New(client.Options{
		Meta: o.Writer, Stripes: o.Stripes, Clock: o.Clock, Log: o.Log, Holds: s.holds, Inlined: o.Inlined,
	})
	return s
}

// Run keeps the sessions alive and removes abandoned uploads, until ctx ends.
func (s *Store) Run(ctx context.Context) {
	var wg sync.WaitGroup
	repeat := func(first, every time.Duration, failure string, do func() error) {
		wg.Go(func() {
			for wait := first; fs.Sleep(ctx, wait) == nil; wait = every {
				if err := do(); err != nil && ctx.Err() == nil {
					s.o.Log.Warn(failure, "err", err)
				}
			}
		})
	}
	repeat(2*time.Second, 2*time.Second, "session keep-alive failed", func() error {
		return errors.Join(s.files.KeepAlive(ctx), client.KeepSessionAlive(ctx, s.o.Reader))
	})
	repeat(time.Minute, time.Hour, "cannot remove abandoned uploads", func() error { return s.Sweep(ctx) })
	wg.Wait()
}

// Ping returns an error unless the metadata can be read.
func (s *Store) Ping(ctx context.Context) error {
	_, err := s.o.Reader.Walk(ctx, &fs.WalkRequest{})
	return err
}

// hold keeps a file from being deleted after it has lost its name, until release is called.
func (s *Store) hold(ino fs.Ino) (release func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held[ino]++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.held[ino]--
		if s.held[ino] == 0 {
			delete(s.held, ino)
		}
	}
}

func (s *Store) holds(ino fs.Ino) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.held[ino] > 0
}

func walk(ctx context.Context, from fs.ObjectReader, q *fs.WalkRequest) (fs.Walk, error) {
	ctx, cancel := context.WithTimeout(ctx, metaTimeout)
	defer cancel()
	return from.Walk(ctx, q)
}

// propose commits a Tx. It goes on if the client leaves, so that the outcome is known.
func (s *Store) propose(ctx context.Context, tx *fs.Tx) (fs.Result, error) {
	select {
	case s.proposals <- struct{}{}:
		defer func() { <-s.proposals }()
	case <-ctx.Done():
		return fs.Result{}, ctx.Err()
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), metaTimeout)
	defer cancel()
	if tx.Time == 0 {
		tx.Time = s.o.Clock()
	}
	res, err := s.o.Writer.Propose(ctx, tx, fs.Committed)
	return res, client.MarkUndecided(err)
}

// A planner reads from the given session, and returns the Tx to propose, or nil if there is nothing
// to do. It may be called several times.
type planner func(from fs.ObjectReader) (*fs.Tx, error)

// plan asks the writer's session, which need not wait for the commits of other requests. Unless a
// Tx follows, the answer might rest on one that is then lost, so the reader's must confirm it.
func (s *Store) plan(p planner) (*fs.Tx, error) {
	tx, err := p(s.o.Writer)
	if refusal := new(*fault.Error); tx == nil && err == nil || errors.As(err, refusal) {
		return p(s.o.Reader)
	}
	return tx, err
}

// change plans and commits a Tx, and starts over if something has changed in between.
func (s *Store) change(ctx context.Context, p planner) (fs.Result, error) {
	for range maxTries {
		tenure := s.tenure.Load()
		tx, err := s.plan(p)
		if fs.KindOf(err) == fs.KindConflict {
			continue
		}
		if err != nil || tx == nil {
			return fs.Result{}, err
		}

		needsTenure := slices.ContainsFunc(tx.Pre, func(pre fs.Pre) bool { return pre.Kind != fs.PreEntry })
		if needsTenure && tenure == nil {
			s.learnTenure(ctx)
			continue
		}
		if needsTenure {
			tx.ReadIn = *tenure
		}

		switch res, err := s.propose(ctx, tx); fs.KindOf(err) {
		case fs.KindConflict:
			if needsTenure {
				s.learnTenure(ctx)
			}
		case fs.KindExists, fs.KindNotFound, fs.KindIsDir, fs.KindNotDir, fs.KindNotEmpty, fs.KindNoAttr:
		default:
			return res, err
		}
	}
	return fs.Result{}, fault.SlowDown.New("others keep changing this path; try again")
}

// learnTenure asks for the leader's tenure. If that fails, the next plan waits for a leader, and
// change asks again.
func (s *Store) learnTenure(ctx context.Context) {
	view := s.o.Writer.Speculate(fs.SpeculateOptions{})
	defer view.Close(ctx) // if this fails, the leader evicts the view eventually

	if tx := view.Tx(); tx.ReadIn != 0 || view.TxErr() == nil { // release 0.10.0 has none
		s.tenure.Store(new(tx.ReadIn))
	}
}

// create adds an operation that creates a file or folder to a Tx, and returns its number.
func (s *Store) create(ctx context.Context, tx *fs.Tx, op fs.Create) (fs.Ino, error) {
	var err error
	op.Ino, _, err = s.o.Writer.Alloc(ctx)
	tx.Ops = append(tx.Ops, &op)
	return op.Ino, err
}
