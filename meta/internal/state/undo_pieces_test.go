package state

import (
	"fmt"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// piece proposes a small piece of a record's undo, and reports whether more follow.
func (s *randomFS) piece(record fs.TxNum) (more bool) {
	s.t.Helper()
	_, r, err := s.try(&fs.Undo{Record: record, Piece: 1 + s.rnd.IntN(3)})
	if err != nil {
		s.t.Fatalf("%v in %+v", err, s.hold(record))
	}
	s.tally["pieces"]++
	more = r.ID2 == fs.UndoContinues
	if h := s.hold(record); (h.UndoneBy == 0) != more {
		s.t.Fatalf("record %d is undone by %d, and more pieces follow: %v", record, h.UndoneBy, more)
	}
	if s.rnd.IntN(4) == 0 {
		s.upkeep()
	}
	return more
}

// redoPieces takes back up to limit pieces of the pieces of a record's undo.
func (s *randomFS) redoPieces(record fs.TxNum, limit int) {
	for range limit {
		h := s.hold(record)
		last := max(h.UndoneBy, h.cursor.last)
		if last == 0 {
			return
		}
		s.piece(last)
	}
}

// TestUndoPiecesModel undoes calls in pieces, and redoes them. It also turns back halfway.
func TestUndoPiecesModel(t *testing.T) {
	testkit.Slow(t)
	eachRandomFS(t, func(s *randomFS) {
		if s.upgrades {
			s.do(&fs.Upgrade{})
			s.folderTimes = true
		}
		var calls []fs.TxNum
		before, after := map[fs.TxNum]tree{}, map[fs.TxNum]tree{}
		for range 8 {
			was := s.tree(fs.RootIno, false)
			if call := s.call(); call != 0 {
				calls = append(calls, call)
				before[call] = was
				after[call] = s.tree(fs.RootIno, false)
			}
			s.upkeep()
		}

		for _, call := range slices.Backward(calls) {
			for s.piece(call) {
			}
			s.same(fmt.Sprint("undone ", call), s.tree(fs.RootIno, false), before[call])

			s.redoPieces(call, 1000)
			s.same(fmt.Sprint("redone ", call), s.tree(fs.RootIno, false), after[call])

			for s.piece(call) && s.rnd.IntN(4) > 0 {
			}
			s.redoPieces(call, s.rnd.IntN(4))
			for s.piece(call) {
			}
			s.same(fmt.Sprint("undone again ", call), s.tree(fs.RootIno, false), before[call])
		}
		s.end()
	})
}
