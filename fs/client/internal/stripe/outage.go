package stripe

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// In a cluster, a read or write that finds too few disks tries again. If it lacks disks of nodes
// that are down or partitioned, it waits for as long as that lasts. If the nodes respond and their
// disks have failed, it gives up after a grace period. Both kinds of server return
// KindUnavailable, so they are told apart by a request for their status, which a running node
// answers even for a failed or missing disk.
//
// A write also waits while enough disks work, but are slow or not yet in a writable group. That
// happens on an overloaded single node too.

const (
	// The pause between attempts grows from minOutageRetry to maxOutageRetry during an outage.
	minOutageRetry = 100 * time.Millisecond
	maxOutageRetry = time.Second
	// serverGracePeriod is how long disks may keep failing while their nodes and the metadata
	// service are reachable.
	serverGracePeriod = 30 * time.Second
	// probeTimeout is how long a server may take to return its status.
	probeTimeout = 2 * time.Second
)

// outageError wraps a KindUnavailable error that ends when nodes return or catch up.
type outageError struct{ error }

func (e outageError) Unwrap() error { return e.error }

type waitedKey struct{}

// NoteOutages returns a context whose reads and writes set waited when they wait for nodes.
func NoteOutages(ctx context.Context, waited *atomic.Bool) context.Context {
	return context.WithValue(ctx, waitedKey{}, waited)
}

// retryDuringOutage calls f until it returns something other than KindUnavailable, with a fresh
// cluster map for each retry. It gives up serverGracePeriod after the last outageError or outage of
// the metadata service; unless Config.Remote is true, there is no such period. f is told whether
// its previous error was an outageError.
func (s *Store) retryDuringOutage(ctx context.Context, f func(outage bool) error) error {
	var back time.Time // since when all that f needs has been reachable
	for pause, outage := minOutageRetry, false; ; {
		err := f(outage)
		if fs.KindOf(err) != fs.KindUnavailable {
			return err
		}
		outage = errors.As(err, new(outageError))
		if !outage && !s.cfg.Remote() {
			return err
		}

		if waited, ok := ctx.Value(waitedKey{}).(*atomic.Bool); ok && outage {
			waited.Store(true)
		}
		if err := fs.Sleep(ctx, pause); err != nil {
			return err
		}
		start := time.Now()
		if err := s.Refresh(ctx); err != nil { // blocks while the metadata service is unreachable
			return err
		}
		if now := time.Now(); outage || back.IsZero() || now.Sub(start) > time.Second {
			back = now
		}
		if time.Since(back) > serverGracePeriod {
			return err
		}
		if outage {
			pause = min(pause+pause/4, maxOutageRetry)
		}
	}
}

// census counts servers by their state, as this process sees it. Failed ones are not counted.
type census struct{ healthy, full, unreachable int }

// takeCensus asks servers for their status, in parallel.
func (s *Store) takeCensus(ctx context.Context, servers []fs.ServerID) (c census) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, id := range servers {
		store, err := s.cfg.Servers.Server(id)
		if err != nil {
			continue // no node claims it
		}
		wg.Go(func() {
			st, err := store.Status(ctx)
			if far, ok := store.(remoteStore); ok && err == nil {
				far.stats.reads.reset() // the backoff could outlast the grace period
			}
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err != nil:
				c.unreachable++
			case st.Failed != "":
			case st.Free == 0:
				c.full++
			default:
				c.healthy++
			}
		})
	}
	wg.Wait()
	return c
}

// shortageError wraps the error of a read that found too few shards.
type shortageError struct {
	error
	// awaited lists the unavailable servers that could make the read succeed. If it is empty, the
	// shards are gone.
	awaited []fs.ServerID
	unknown int // shards that their servers do not have
}

func (e *shortageError) Unwrap() error { return e.error }

// mayBeDead reports whether the stripe may be being deleted, or have been replaced after its loss.
func (e *shortageError) mayBeDead() bool { return e.unknown > 0 || len(e.awaited) == 0 }

// readWithRetries is Read in a cluster.
func (s *Store) readWithRetries(ctx context.Context, e *fs.Extent, skip int, dst []byte) error {
	retried := false // the map is fresh, so shards that are not found have not merely moved
	return s.retryDuringOutage(ctx, func(bool) error {
		err := s.readOrFetch(ctx, e, skip, dst)
		if err == nil {
			return nil
		}
		var short *shortageError
		switch {
		case !errors.As(err, &short):
		case len(short.awaited) == 0 && retried: // perhaps restriped while the read waited
			err = fs.E("read stripe", fs.KindNotFound, "", err)
		case short.mayBeDead() && s.isDead(ctx, e.Stripe):
			err = fs.E("read stripe", fs.KindNotFound, "", err)
		case s.takeCensus(ctx, short.awaited).unreachable > 0:
			err = outageError{err}
		}
		retried = true
		return err
	})
}

// isDead reports whether the leader says that nothing refers to a stripe any more.
func (s *Store) isDead(ctx context.Context, id fs.StripeID) bool {
	st, err := s.cfg.Maintenance.Stripe(ctx, id)
	return fs.KindOf(err) == fs.KindNotFound || err == nil && st.Live == 0
}

// explainWrite returns the error of a write that found no group that works. last is the error of
// its last attempt, or nil if no group was writable. Unless a disk has refused the write in the
// end, it was only delayed.
func (s *Store) explainWrite(ctx context.Context, last error, refused bool) error {
	if fs.KindOf(last) == fs.KindNoSpace {
		return last
	}
	if last == nil && s.noteFullInMap() { // the disks themselves may already have room again
		return errFull()
	}
	var staying []fs.ServerID
	for _, x := range s.Map().Servers {
		if !x.Lost && !x.Draining {
			staying = append(staying, x.ID)
		}
	}
	need := 1
	if len(staying) > 1 {
		need = 2 // for redundancy
	}
	c := s.takeCensus(ctx, staying)
	usable := c.healthy + c.unreachable
	fullDisksClosedAll := c.full > 0 && c.unreachable == 0
	if last == nil && (fullDisksClosedAll || usable < need) && usable+c.full >= need {
		return errFull()
	}
	// a disk's error is reported as temporary: other disks may recover soon
	err := fs.Errorf("store stripe", fs.KindUnavailable, "", "no placement group can be written: %w",
		cmp.Or(last, errTooFewDisks))
	// If enough disks respond and no group is writable, it is the leader that cannot reach them.
	delayed := c.healthy >= need && !refused
	nodesAway := usable >= need && c.unreachable > 0 && s.cfg.Remote()
	if delayed || nodesAway {
		return outageError{err}
	}
	return err
}

var errTooFewDisks = errors.New("too few healthy disks; see `wakefs status`")
