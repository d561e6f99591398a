package state

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// TestLargeXattrsGoInSteps undoes a small edit and the deletion of a file with 4 MB of xattrs.
func TestLargeXattrsGoInSteps(t *testing.T) {
	const count = 70
	w := newWorld(t)
	w.do(&fs.PutTrigger{Trigger: fs.Trigger{Name: "f", Version: "v"}, Source: []byte("x")})
	w.do(&fs.SetHistory{Mode: fs.HistoryOn})
	file := w.file(fs.RootIno, "a")
	value := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, 60000) }
	for i := range count {
		w.do(&fs.SetXattr{Ino: file, Name: fmt.Sprint("user.", i), Value: value(i)})
	}
	call := func(op fs.Op) fs.TxNum {
		w.do(op, &fs.Ack{ID: fs.InvocationID(w.do(&fs.Enqueue{Trigger: "f"}).Ops[0].ID)})
		return w.history().TxNum
	}
	step := func(op fs.Op) fs.OpResult {
		t.Helper()
		changes := kv.NewOverlay(w.v)
		changes.SetLimit(2 * stepBytes)
		res, _, err := w.m.Run(changes, w.tx(op))
		w.must(err)
		changes.Flush(w.v)
		w.check()
		return res.Ops[0]
	}

	step(&fs.Undo{Record: call(&fs.SetXattr{Ino: file, Name: "user.7"})})
	for _, reaps := range []int{1, 2, count} {
		removal := call(&fs.Unlink{Parent: fs.RootIno, Name: "a"})
		for reaps > 0 && step(&fs.Reap{Ino: file, Max: 1}).ID != 0 {
			reaps--
		}
		for step(&fs.Undo{Record: removal}).ID2 == fs.UndoContinues {
		}

		for i := range count {
			if got, err := GetXattr(w.v, w.resolve("/a"), fmt.Sprint("user.", i)); !bytes.Equal(got, value(i)) {
				t.Fatalf("xattr %d has not come back: %v", i, err)
			}
		}
	}
}
