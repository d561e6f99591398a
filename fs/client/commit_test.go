package client_test

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// expiringMeta is a session that expires while its first data commit is in flight.
type expiringMeta struct {
	fs.Meta
	applied bool // whether that commit takes effect
	done    bool
}

func (m *expiringMeta) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	commit, ok := tx.Ops[len(tx.Ops)-1].(*fs.Commit)
	if !ok || len(commit.Extents) == 0 || m.done {
		return m.Meta.Propose(ctx, tx, wait)
	}
	m.done = true
	if m.applied {
		if _, err := m.Meta.Propose(ctx, tx, wait); err != nil {
			return fs.Result{}, err
		}
		tx.Seq = 0
	}
	return fs.Result{}, fs.E("propose", fs.KindTimeout, "", fs.KindStale)
}

// TestCommitInDoubt checks that a close succeeds and the file is intact when the session expires
// during the commit, whether or not the commit was applied.
func TestCommitInDoubt(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	for _, size := range []int{100, 100_000} {
		for _, applied := range []bool{true, false} {
			t.Run(fmt.Sprint(size, applied), func(t *testing.T) {
				c := client.New(client.Options{
					Meta: &expiringMeta{Meta: w.Meta, applied: applied}, Stripes: w.Stripes,
					Clock: func() int64 { return w.Clock.Add(1000) },
				})
				name, data := fmt.Sprintf("/%d%v", size, applied), bytes.Repeat([]byte("x"), size)
				if err := c.WriteFile(ctx, testcluster.Root, name, data, 0o644); err != nil {
					t.Fatal(err)
				}
				a, err := w.Client.Resolve(ctx, name, true)
				if err != nil {
					t.Fatal(err)
				}
				if got, err := w.Client.ReadFile(ctx, a.Ino, 1<<20); err != nil || !bytes.Equal(got, data) {
					t.Errorf("it has %d bytes, %v", len(got), err)
				}
			})
		}
	}
}
