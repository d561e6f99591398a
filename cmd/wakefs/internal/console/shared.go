package console

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// shared is the result of an admin call that all pages share, so that its cost does not grow with
// their number. Callers must not modify it.
type shared[T any] struct {
	fetch func(context.Context) (T, error)
	// heldToEnd, unless nil, reports whether a result was still true when its call ended.
	heldToEnd func(*T) bool

	mu           sync.Mutex
	newest, last *fetched[T] // last has ended; newest may still run
}

type fetched[T any] struct {
	asOf  time.Time // when the call began, or see heldToEnd; immutable once it has ended
	ended chan struct{}
	value T
	err   error
}

// get returns a result that is not older than since.
func (s *shared[T]) get(ctx context.Context, since time.Time) (value T, err error) {
	for {
		f := s.begin(since)
		select {
		case <-f.ended:
			if !f.asOf.Before(since) {
				return f.value, f.err
			}
		case <-ctx.Done():
			return value, ctx.Err()
		}
	}
}

// begin starts a call, unless one runs or the last result is new enough, and returns the newest.
func (s *shared[T]) begin(since time.Time) *fetched[T] {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.newest; f != nil && (f != s.last || !f.asOf.Before(since)) {
		return f
	}
	f := &fetched[T]{asOf: time.Now(), ended: make(chan struct{})}
	s.newest = f
	go func() {
		defer close(f.ended)
		ctx, cancel := context.WithTimeout(context.Background(), metaTimeout)
		defer cancel()
		f.value, f.err = s.fetch(ctx)
		s.mu.Lock()
		defer s.mu.Unlock()
		if f.err == nil && s.heldToEnd != nil && s.heldToEnd(&f.value) {
			f.asOf = time.Now()
		}
		s.last = f
	}()
	return f
}

// latest returns the last result, or nil if there is none yet.
func (s *shared[T]) latest() *fetched[T] {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last
}

// maxAge is how old a shared result may be.
const maxAge = 900 * time.Millisecond

// freshSince returns the earliest time of a result that a page may show.
func (s *Server) freshSince() time.Time { return latest(time.Now().Add(-maxAge), *s.acted.Load()) }

// lacksLeader reports whether a status call has waited for a leader until it ended. That takes
// seconds, so counted from the call's beginning the result would be too old for every page.
func lacksLeader(st *admin.Status) bool { return st.Leader == "" }

func (r *request) status() (admin.Status, error) {
	return r.s.status.get(r.Context(), r.s.freshSince())
}

// How long a request waits for the metadata, and after what time it asks whether that is in vain.
const metaTimeout, doubtAfter = time.Minute, 2 * time.Second

// withMetaTimeout returns a context for waiting on the metadata. It outlasts an election or a busy
// moment, but ends soon if the nodes of a quorum are away.
func (s *Server) withMetaTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, metaTimeout)
	doubt := time.AfterFunc(doubtAfter, func() {
		for ctx.Err() == nil {
			st, err := s.status.get(ctx, s.freshSince())
			if err == nil && lacksLeader(&st) && slices.ContainsFunc(st.Nodes, func(n admin.Node) bool { return n.Unresponsive }) {
				cancel()
			}
			_ = fs.Sleep(ctx, refreshEvery)
		}
	})
	return ctx, func() { doubt.Stop(); cancel() }
}

// functions returns the user's functions by name.
func (r *request) functions() ([]admin.Activity, error) {
	all, err := r.allFunctions()
	return r.user.functions(all), err
}

// allFunctions returns the functions of all users, which callers must neither modify nor show.
func (r *request) allFunctions() ([]admin.Activity, error) {
	ctx, cancel := r.s.withMetaTimeout(r.Context())
	defer cancel()
	return r.s.activity.get(ctx, r.s.freshSince())
}

// health is what every page tells an administrator about the cluster.
type health struct {
	Known    bool
	Problems int
	Warnings int
}

// How old the health may be, and how long a page waits for a newer one.
const healthAge, healthWait = 3 * time.Second, 20 * time.Millisecond

func (r *request) health() health {
	ctx, cancel := context.WithTimeout(r.Context(), healthWait)
	defer cancel()
	_, _ = r.s.status.get(ctx, time.Now().Add(-healthAge)) // the latest result follows
	f := r.s.status.latest()
	if f == nil || f.err != nil || time.Since(f.asOf) > metaTimeout {
		return health{}
	}
	return health{true, len(f.value.Problems), len(f.value.Warnings())}
}
