package s3_test

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// afterFailover is a session whose first speculation still has the tenure of a former leader.
type afterFailover struct {
	fs.Meta
	asked, refused *atomic.Int32
}

func (s afterFailover) Speculate(o fs.SpeculateOptions) fs.Speculation {
	view := s.Meta.Speculate(o)
	if s.asked.Add(1) == 1 {
		view.Tx().ReadIn += 2
	}
	return view
}

func (s afterFailover) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	res, err := s.Meta.Propose(ctx, tx, wait)
	if fs.KindOf(err) == fs.KindConflict {
		s.refused.Add(1)
	}
	return res, err
}

func TestEditThatWasPlannedUnderAnotherLeaderStartsOver(t *testing.T) {
	const tags = "<Tagging><TagSet><Tag><Key>colour</Key><Value>red</Value></Tag></TagSet></Tagging>"
	var asked, refused atomic.Int32
	w := newFileSystem(t)
	w.Client = w.serve(must(net.Listen("tcp", "127.0.0.1:0")), func() fs.Meta {
		return afterFailover{w.session(), &asked, &refused}
	})
	w.want("200", "PUT", "bkt", "")
	w.want("200", "PUT", "bkt/f", "content")

	w.want("200", "PUT", "bkt/f?tagging", tags)
	if got := string(w.want("200", "GET", "bkt/f?tagging", "").Body); !strings.Contains(got, "red") {
		t.Errorf("the tags are %s", got)
	}
	if refused.Load() != 1 {
		t.Errorf("the leader has refused %d plans, want the one of the former tenure", refused.Load())
	}
}
