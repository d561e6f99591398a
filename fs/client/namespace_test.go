package client_test

import (
	"context"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// stageRecorder notes for which stage each Tx waits.
type stageRecorder struct {
	fs.Meta
	stages []fs.Wait
}

func (*stageRecorder) Alloc(context.Context) (fs.Ino, fs.StripeID, error) { return 2, 1, nil }

func (m *stageRecorder) Propose(_ context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	m.stages = append(m.stages, wait)
	return fs.Result{Ops: make([]fs.OpResult, len(tx.Ops))}, nil
}

func TestSnapshotByMkdirIsDurable(t *testing.T) {
	for dir, want := range map[fs.Ino]fs.Wait{fs.RootIno: fs.Accepted, fs.PastIno: fs.Committed} {
		m := new(stageRecorder)
		c := client.New(client.Options{Meta: m, Stripes: client.NewStripes(m, nil, 1), Clock: func() int64 { return 1 }})
		if _, err := c.Make(t.Context(), &fs.Cred{}, &fs.Create{Parent: dir, Name: "d", Mode: fs.ModeDir}); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Unlink(t.Context(), &fs.Cred{}, dir, "d", true); err != nil {
			t.Fatal(err)
		}

		if !slices.Equal(m.stages, []fs.Wait{want, want}) {
			t.Errorf("in directory %d, mkdir and rmdir wait for %v, want %v", dir, m.stages, want)
		}
	}
}
