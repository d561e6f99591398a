package host

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
)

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
		h := &Host{spec: s, unread: unread}
		if n := len(h.Tx().Pre); unread && n != 3 || !unread && n != 4 {
			t.Errorf("unread: %v; %d preconditions", unread, n)
		}
	}
}
