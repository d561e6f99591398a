package chunks

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// The time of a Get says little about a disk: the page cache hides a slow one, and makes a healthy
// one seem slow while the caches of its peers are warmer. So a disk that is being read also gets
// trial reads, which bypass the cache. An idle disk gets none, and may sleep.

const (
	// readTrialEvery is the least time between two trials.
	readTrialEvery = time.Second
	// readsPerTrial is how often a trial reads before it accepts that the disk has no fast read.
	readsPerTrial = 3
)

// requestReadTrial has the pace of reads measured soon. It does not block.
func (s *Server) requestReadTrial() {
	select {
	case s.readTrials <- struct{}{}:
	default:
	}
}

// runReadTrials serves requestReadTrial until ctx ends.
func (s *Server) runReadTrials(ctx context.Context) {
	defer s.stopped.Done()
	var cursor fs.ShardAddr
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.readTrials:
		}
		if fs.Sleep(ctx, fs.UntilTick(readTrialEvery)) != nil {
			return
		}
		cursor = s.measureReadPace(ctx, cursor)
	}
}

// measureReadPace makes one trial on the shards that follow cursor, and returns the new cursor. A
// trial with an error measures nothing: it is for Get and the scrub to find out what is wrong.
func (s *Server) measureReadPace(ctx context.Context, cursor fs.ShardAddr) fs.ShardAddr {
	var fastest time.Duration
	for i := range readsPerTrial {
		took, next, err := s.store().TimeRead(ctx, cursor)
		if err != nil {
			return next
		}
		cursor = next
		if i == 0 || took < fastest {
			fastest = took
		}
		if fastest < conscience.SlowFloor {
			break
		}
	}
	s.load.noteReadTrial(s.opts.Now(), fastest)
	return cursor
}
