package state

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// A Tx that is not logged as its changes must have the same events when it is replayed.
func TestEventsOfLoggedTxsReplay(t *testing.T) {
	r := testkit.Rand(t)
	logged, revised := 0, 0
	for round := range 30 {
		s := newSpy(t, []fs.EventType{fs.EventArrive, everything | fs.EventFolder}[round%2], "/open/**")
		if round%3 > 0 {
			s.do(&fs.SetHistory{Mode: fs.HistoryOn, MinAge: minAge})
		}
		dirs := []fs.Ino{s.open, s.closed, s.mkdir(s.open, "a"), s.mkdir(s.open, "b"), s.mkdir(s.closed, "a")}
		dir := func() fs.Ino { return dirs[r.IntN(len(dirs))] }
		name := func() string { return string(rune('a' + r.IntN(3))) }
		step := func() []fs.Op {
			waiting := s.waiting()
			switch kind := r.IntN(6); {
			case kind == 0:
				return s.newFile(dir(), name())
			case kind == 1:
				return []fs.Op{&fs.Unlink{Parent: dir(), Name: name(), Dir: r.IntN(4) == 0}}
			case kind == 2:
				return []fs.Op{&fs.Rename{Parent: dir(), Name: name(), NewParent: dir(), NewName: name()}}
			case kind == 3 && len(waiting) > 0 && waiting[0].Event.Type == fs.EventFolder:
				return []fs.Op{&fs.Unfold{ID: waiting[0].ID, Entries: 2}}
			case kind == 3 && len(waiting) > 0:
				return []fs.Op{&fs.Requeue{IDs: []fs.InvocationID{waiting[0].ID}, Drop: true}}
			}
			return []fs.Op{&fs.SetAttr{Ino: dir(), Set: fs.SetMode, Mode: []uint32{0o700, 0o755}[r.IntN(2)]}}
		}
		for range 100 {
			tx := s.tx(step()...)
			if r.IntN(3) == 0 {
				tx.Chain = []string{"caller"}
				tx.Ops = append(tx.Ops, step()...)
			}
			replayed := kv.NewOverlay(s.v)
			if _, _, err := (&Machine{Replay: true}).Apply(replayed, tx); err != nil {
				continue
			}
			want := dump(replayed)
			_, err := s.apply(tx)
			s.must(err)
			if s.eff.Revised {
				revised++
				continue
			}
			logged++
			if dump(s.v) != want {
				t.Fatalf("round %d: %+v has another outcome in the log", round, tx.Ops)
			}
		}
		s.check()
	}
	if logged < 100 || revised < 100 {
		t.Errorf("only %d Txs were logged and %d revised: the test tests nothing", logged, revised)
	}
}
