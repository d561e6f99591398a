package chunks

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// scrubPage is how many shards are listed at a time.
const scrubPage = 256

// Scrub reports the progress of the background scrub.
type Scrub struct {
	Rounds   int64     // complete rounds since the server was opened
	Shards   int64     // shards read
	Bytes    int64     // bytes read
	Finished time.Time // end of the latest round
}

type scrubState struct {
	mu sync.Mutex
	s  Scrub
}

// Scrub reports the progress of the background scrub.
func (s *Server) Scrub() Scrub {
	s.scrubs.mu.Lock()
	defer s.scrubs.mu.Unlock()
	return s.scrubs.s
}

// scrub repeatedly verifies every shard, limited to ScrubRate. The store records and reports any
// corruption that it finds.
func (s *Server) scrub(ctx context.Context) {
	defer s.stopped.Done()
	for wait := s.opts.ScrubDelay; fs.Sleep(ctx, wait) == nil; wait = s.opts.ScrubEvery {
		err := s.scrubRound(ctx)
		switch {
		case ctx.Err() != nil, s.store().Failed() != nil && !s.store().IndexDamaged():
			return
		case err != nil:
			s.opts.Logger.Warn("scrub round failed", "server", s.opts.ID, "err", err)
		}
	}
}

func (s *Server) scrubRound(ctx context.Context) error {
	after := fs.ShardAddr{}
	for {
		list, err := s.store().List(ctx, after, scrubPage)
		if err != nil {
			return err
		}
		for _, info := range list {
			_, err := s.store().Verify(ctx, info.Addr)
			if err != nil && !errors.Is(err, fs.KindCorrupt) && !errors.Is(err, fs.KindNotFound) {
				return err
			}
			s.scrubs.mu.Lock()
			s.scrubs.s.Shards++
			s.scrubs.s.Bytes += int64(info.Len)
			s.scrubs.mu.Unlock()
			pause := time.Duration(float64(info.Len) / float64(s.opts.ScrubRate) * float64(time.Second))
			if err := fs.Sleep(ctx, pause); err != nil {
				return err
			}
			after = info.Addr
		}
		if len(list) < scrubPage {
			s.scrubs.mu.Lock()
			defer s.scrubs.mu.Unlock()
			s.scrubs.s.Rounds++
			s.scrubs.s.Finished = s.opts.Now()
			return nil
		}
	}
}
