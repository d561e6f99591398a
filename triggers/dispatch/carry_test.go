package dispatch

import (
	"context"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/run/host"
)

// olderLeader refuses to rename the folders "run" and "sub", as release 0.7.0 does between quotas.
type olderLeader struct{ fs.Meta }

func (m olderLeader) Speculate(o fs.SpeculateOptions) fs.Speculation {
	return olderView{m.Meta.Speculate(o)}
}

// GetXattr reports that the file system has quotas, and that none of them is a moved folder's own.
func (m olderLeader) GetXattr(ctx context.Context, ino fs.Ino, name string) ([]byte, error) {
	if name == fs.QuotaXattr {
		return nil, nil
	}
	return m.Meta.GetXattr(ctx, ino, name)
}

type olderView struct{ fs.Speculation }

func (v olderView) Propose(ctx context.Context, tx *fs.Tx, until fs.Wait) (fs.Result, error) {
	for _, op := range tx.Ops {
		if move, ok := op.(*fs.Rename); ok && slices.Contains([]string{"run", "sub"}, move.Name) {
			return fs.Result{}, fs.E("rename", fs.KindCrossDevice, move.Name, nil)
		}
	}
	return v.Speculation.Propose(ctx, tx, until)
}

func TestFolderChangesQuotaUnderOlderLeader(t *testing.T) {
	c := newClusterWith(t, new(recordingPool))
	c.write("/lab/run/sub/data", "x")
	before, err := c.files.Resolve(t.Context(), "/lab/run/sub/data", true)
	must(t, err)

	h := host.New(t.Context(), olderLeader{c.meta}, c.d.o.Stripes, c.clock, &fs.Trigger{Name: "test"}, nil, 0)
	must(t, h.Rename("/lab/run", "/moved"))
	_, err = c.meta.Propose(t.Context(), h.Tx(), fs.Committed)
	must(t, err)

	if after, err := c.files.Resolve(t.Context(), "/moved/sub/data", true); err != nil || after.Ino != before.Ino {
		t.Errorf("the file is inode %d, want %d; %v", after.Ino, before.Ino, err)
	}
	if _, err := c.files.Resolve(t.Context(), "/lab/run", true); fs.KindOf(err) != fs.KindNotFound {
		t.Errorf("the old folder: %v", err)
	}
}
