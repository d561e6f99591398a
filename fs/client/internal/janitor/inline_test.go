package janitor_test

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// movingMeta lets a test propose each Move of inline data. The Tx has been encoded and decoded.
type movingMeta struct {
	fs.Meta
	around func(propose func() error) error
}

func (m movingMeta) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (res fs.Result, err error) {
	if move, ok := tx.Ops[0].(*fs.Move); !ok || len(move.Inline) == 0 {
		return m.Meta.Propose(ctx, tx, wait)
	}
	var sent fs.Tx
	sent.Decode(&fs.Decoder{B: tx.Append(nil)})
	err = m.around(func() error {
		res, err = m.Meta.Propose(ctx, &sent, wait)
		return err
	})
	return res, err
}

// runLeadersJanitor runs a janitor that no writer reports to, until the test ends.
func runLeadersJanitor(w *testcluster.Cluster, around func(propose func() error) error) {
	c := client.New(client.Options{
		Meta: movingMeta{w.Meta, around}, Stripes: w.Stripes, Clock: func() int64 { return w.Clock.Add(1000) },
	})
	j := client.NewJanitor(c, func() map[fs.ServerID]fs.ShardStore { return w.Servers })
	j.Inline = w.Node
	go j.Run(w.T.Context())
}

// TestInlineOfBusyFile writes to a file between each copy and its Move.
func TestInlineOfBusyFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, ctx := testcluster.New(t), t.Context()
		h := w.Create("log")
		var want []byte
		write := func(off int, data []byte) {
			if err := errors.Join(h.WriteAt(ctx, data, int64(off), false), h.Flush(ctx)); err != nil {
				t.Error(err)
			}
			want = append(want, make([]byte, max(off+len(data)-len(want), 0))...)
			copy(want[off:], data)
		}
		const line = 10_000
		for i := range 150 {
			write(len(want), bytes.Repeat([]byte{byte(i)}, line))
		}
		synctest.Wait() // a write is acknowledged before it is applied
		runLeadersJanitor(w, func(propose func() error) error {
			write(0, bytes.Repeat([]byte("h"), line))
			write(len(want), bytes.Repeat([]byte("t"), line))
			return propose()
		})
		time.Sleep(6 * time.Second)
		synctest.Wait()

		_, extents, err := w.Meta.Extents(ctx, h.Ino(), 0, fs.MaxSize)
		if err != nil || len(extents) != 3 || extents[1].Inline != nil {
			t.Errorf("%d extents, want one in a stripe between the two that were written last: %v", len(extents), err)
		}
		if space, err := w.Node.SpaceReport(); err != nil || space.Inline != 2*line || space.InlinePartial {
			t.Errorf("%+v, %v; want %d bytes inline", space, err, 2*line)
		}
		got, err := w.NewClient().ReadFile(ctx, h.Ino(), 1<<30)
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("the file has changed: %v", err)
		}
	})
}

// TestInlineAfterFailures moves a few small files after ten minutes, although the first Move is
// refused, and the second in doubt.
func TestInlineAfterFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := testcluster.New(t)
		inos := smallFiles(w, 3)
		moves := 0
		runLeadersJanitor(w, func(propose func() error) error {
			moves++
			if moves == 1 {
				return fs.KindUnsupported
			}
			return errors.Join(propose(), context.Canceled)
		})
		time.Sleep(9 * time.Minute)
		if !inline(w, inos[0]) {
			t.Error("a small file has moved early")
		}
		time.Sleep(time.Minute + 15*time.Second)
		for i, ino := range inos {
			checkSmall(w, i, ino, small(i))
			if inline(w, ino) {
				t.Errorf("file %d is still inline", i)
			}
		}
		if stripes, dead := stored(w); stripes != 1 || dead != 0 {
			t.Errorf("%d stripes with %d dead bytes, want one full stripe", stripes, dead)
		}
	})
}
