package triggers

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/hosttest"
	"github.com/wakefs/wakefs/triggers/wake"
)

// The same Host serves functions on a node and in a trial.
func TestHost(t *testing.T) {
	hosttest.Run(t, "hosttest/testdata", func(t *testing.T) wake.Host {
		c := newCluster(t)
		return newHost(t.Context(), c.meta, c.d.o.Stripes, c.clock, &fs.Trigger{Name: "test"}, []string{"test"})
	})
}

type seen struct {
	fs.Speculation
	tx fs.Tx
}

func (s *seen) Tx() *fs.Tx { return &s.tx }

// After a failed read, the Tx keeps only the ordinary preconditions, and loses the one that lets it
// commit as of its read view.
func TestFailedReadDropsReadView(t *testing.T) {
	for _, unread := range []bool{false, true} {
		s := &seen{tx: fs.Tx{Pre: []fs.Pre{{Kind: 0xff}, {Kind: fs.PreVersion}, {Kind: fs.PreData}, {Kind: fs.PreEntry}}}}
		h := &host{spec: s, unread: unread}
		if n := len(h.tx().Pre); unread && n != 3 || !unread && n != 4 {
			t.Errorf("unread: %v; %d preconditions", unread, n)
		}
	}
}
