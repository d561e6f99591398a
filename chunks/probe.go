package chunks

import (
	"context"
	"fmt"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// The intervals between self-tests, besides those after an error. An idle disk may sleep.
const (
	testUsedEvery = time.Minute
	testIdleEvery = 24 * time.Hour
)

// hungAfter is how long a probe may take, with its self-test.
const hungAfter = 30 * time.Second

// probe checks the disk periodically, so that its failure is detected even if no call returns an
// error.
func (s *Server) probe(ctx context.Context) {
	defer s.stopped.Done()
	tested := s.opts.Now()
	for fs.Sleep(ctx, fs.UntilTick(s.opts.ProbeEvery)) == nil {
		stop := s.startDeadline()
		err := s.store().Probe(ctx)
		if err == nil && s.testDue(tested) {
			tested = s.opts.Now()
			err = s.store().SelfTest(ctx)
		}
		if err == nil && s.slow.Load() {
			s.requestReadTrial()
			err = s.measurePace(ctx)
		}
		stop()
		if err != nil && s.Failed() != nil && !s.reopen(ctx) {
			return
		}
	}
}

// SetSlow records the leader's verdict on the disk. A slow one may get no shards, so each probe
// then measures a write and a read, from which the leader learns when it has recovered.
func (s *Server) SetSlow(slow bool) { s.slow.Store(slow) }

func (s *Server) measurePace(ctx context.Context) error {
	took, err := s.store().TimeWrite(ctx)
	if err != nil {
		return s.store().SelfTest(ctx) // the disk may merely be full
	}
	s.load.noteTrial(s.opts.Now(), took)
	return nil
}

// testDue reports whether the disk needs a self-test, given the time of the last one.
func (s *Server) testDue(tested time.Time) bool {
	inFlight, used := s.load.activity()
	age := s.opts.Now().Sub(tested)
	switch {
	case inFlight > 0: // such a call may hang
		return true
	case used.After(tested):
		return age >= testUsedEvery
	}
	return age >= testIdleEvery
}

// startDeadline fails the server unless stop is called within hungAfter. It counts single seconds,
// so that a pause of the whole process is not blamed on the disk.
func (s *Server) startDeadline() (stop func()) {
	store := s.store()
	ctx, cancel := context.WithCancel(context.Background())
	timer := time.AfterFunc(time.Second, func() {
		for waited := time.Second; waited < hungAfter || s.opts.Indispensable(); waited += time.Second {
			if fs.Sleep(ctx, time.Second) != nil {
				return
			}
		}
		store.Fail(fmt.Errorf("the disk has not responded for %v", hungAfter))
	})
	return func() {
		timer.Stop()
		cancel()
	}
}
