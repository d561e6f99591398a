package janitor_test

import (
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// shardsOn counts the shards on a host's disks.
func (s *site) shardsOn(h *testcluster.Host) (n int) {
	for _, disk := range h.Disks {
		list, err := disk.List(s.T.Context(), fs.ShardAddr{}, 1<<20)
		s.Must(err)
		n += len(list)
	}
	return n
}

// interruptMove adds a host, and lets it copy shards. Before it takes their slot, it calls f. In
// the end the host must have no shards, and the files must be whole.
func (s *site) interruptMove(f func(destination *testcluster.Host)) {
	copied, resume := make(chan struct{}), make(chan struct{})
	pause := sync.OnceFunc(func() {
		close(copied)
		<-resume
	})
	h := s.JoinWith(1, func(m fs.Meta) fs.Meta { return lateMeta{m, pause} })
	<-copied
	if s.shardsOn(h) == 0 {
		s.T.Error("the move has copied nothing")
	}
	f(h)
	time.Sleep(settleTime)
	close(resume)
	time.Sleep(settleTime)
	s.rest()
	if n := s.shardsOn(h); n > 0 {
		s.T.Errorf("the move has left %d shards on its destination", n)
	}
}

func TestCanceledParityLeavesNoShards(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 1)
		s.put(100 << 10)
		s.interruptMove(func(h *testcluster.Host) { s.drain(h, true) })
	})
}

func TestCanceledDrainLeavesNoShards(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 1)
		s.put(100 << 10)
		s.drain(s.hosts[0], true)
		s.interruptMove(func(h *testcluster.Host) {
			s.drain(h, true)
			s.drain(s.hosts[0], false)
		})
	})
}

func TestFileEmptiedDuringAMoveLeavesNoShards(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 1)
		name := s.put(100 << 10)
		s.interruptMove(func(*testcluster.Host) {
			s.Must(s.Write(name, nil))
			s.files[name] = nil
		})
	})
}
