package inline

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// leader is a state, and its ledger.
type leader struct {
	*testing.T
	store   *kv.Mem
	machine *state.Machine
	ledger  *Ledger
	term    uint64
	short   bool
	ino     fs.Ino
	stripe  fs.StripeID
}

func newLeader(t *testing.T) *leader {
	n := &leader{T: t, store: kv.NewMem(), machine: state.NewMachine(), term: 1, ino: fs.RootIno}
	n.ledger = New(n)
	if err := state.Format(n.store, 0); err != nil {
		t.Fatal(err)
	}
	n.do(&fs.Alloc{Inos: 1 << 20, Stripes: 1 << 20})
	n.round()
	return n
}

func (n *leader) Read(f func(kv.Reader) error) error { return f(n.store) }

func (n *leader) do(ops ...fs.Op) {
	n.Helper()
	delta := kv.NewOverlay(n.store)
	if _, _, err := n.machine.Run(delta, &fs.Tx{Ops: ops}); err != nil {
		n.Fatal(err)
	}
	n.ledger.Note(delta)
	delta.Flush(n.store)
}

func (n *leader) create() fs.Ino {
	n.ino++
	n.do(&fs.Create{Parent: fs.RootIno, Name: fmt.Sprint(n.ino), Ino: n.ino, Mode: fs.ModeRegular})
	return n.ino
}

// add appends count inline extents of a size to a file.
func (n *leader) add(ino fs.Ino, count int, size int64) {
	op := &fs.Commit{Ino: ino, Append: true}
	for i := range int64(count) {
		op.Extents = append(op.Extents, fs.Extent{Off: i * size, Len: size, Inline: make([]byte, size)})
	}
	n.do(op)
}

// round moves what is due, and returns its bytes by file.
func (n *leader) round() map[fs.Ino]int {
	moved := map[fs.Ino]int{}
	err := n.ledger.EachDue(n.Context(), n.term, n.short, func(batch []fs.InlineRecord) error {
		if len(batch) > batchRecords {
			n.Errorf("a batch has %d records", len(batch))
		}
		n.stripe++
		op, size := &fs.Move{To: n.stripe}, uint32(0)
		for _, r := range batch {
			op.Inline = append(op.Inline, r.CopiedTo(size))
			size += uint32(len(r.Data))
			moved[r.Ino] += len(r.Data)
		}
		op.Stripes = []fs.Stripe{{ID: n.stripe, PG: 1, Len: size}}
		n.do(op)
		return nil
	})
	if err != nil {
		n.Fatal(err)
	}
	return moved
}

func (n *leader) wantRound(want map[fs.Ino]int) {
	n.Helper()
	if got := n.round(); fmt.Sprint(got) != fmt.Sprint(want) {
		n.Fatalf("moved %v, want %v", got, want)
	}
}

func (n *leader) wantBytes(want uint64, wantPartial bool) {
	n.Helper()
	if got, partial := n.ledger.Bytes(); got != want || partial != wantPartial {
		n.Fatalf("%d bytes, partial: %v; want %d, %v", got, partial, want, wantPartial)
	}
}

func TestDueBySize(t *testing.T) {
	n := newLeader(t)
	table, small := n.create(), n.create()
	n.add(small, 1, 100)
	n.add(table, 60, 16<<10)
	n.wantRound(nil)
	n.wantBytes(100+60*16<<10, false)

	n.add(table, 240, 16<<10) // more than one stripe
	n.wantRound(map[fs.Ino]int{table: 300 * 16 << 10})
	n.wantBytes(100, false)

	n.short = true
	n.wantRound(map[fs.Ino]int{small: 100})
}

func TestDueByAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newLeader(t)
		log, later := n.create(), n.create()
		for i := range 10 {
			n.add(log, 1, 10)
			if i == 3 {
				n.add(later, 1, 7)
			}
			n.wantRound(nil)
			time.Sleep(time.Minute)
		}
		n.wantRound(map[fs.Ino]int{log: 100})
		time.Sleep(3 * time.Minute)
		n.wantRound(map[fs.Ino]int{later: 7})
		n.wantBytes(0, false)
	})
}

// TestHistoryIsDue rewrites a small file, whose former versions are large together.
func TestHistoryIsDue(t *testing.T) {
	n := newLeader(t)
	n.do(&fs.SetHistory{Mode: fs.HistoryOn})
	index := n.create()
	for range 70 {
		n.do(&fs.SetAttr{Ino: index, Set: fs.SetSize})
		n.add(index, 1, 16<<10)
		n.do(&fs.Snapshot{})
	}
	n.wantRound(map[fs.Ino]int{index: 70 * 16 << 10})
	n.wantBytes(0, false)
}

// TestNewTerm finds what another leader has written.
func TestNewTerm(t *testing.T) {
	n := newLeader(t)
	gone, table := n.create(), n.create()
	n.add(gone, 1, 100)
	own := n.ledger
	n.ledger = New(n)
	n.do(&fs.SetAttr{Ino: gone, Set: fs.SetSize})
	n.add(table, 3*page, 4<<10)
	n.add(n.create(), 1, 7)

	n.ledger = own
	n.term += 2
	n.wantRound(map[fs.Ino]int{table: 3 * page * 4 << 10})
	n.wantBytes(7, false)

	n.ledger.Forget()
	n.wantBytes(0, true)
}

// TestFullLedger checks that the records for which the ledger has no room move too.
func TestFullLedger(t *testing.T) {
	testkit.Slow(t)
	testkit.SkipUnderRace(t)
	const files, each = 16, maxRecords / 15 // no file is due by itself
	n := newLeader(t)
	for range files {
		n.add(n.create(), each, 1)
	}
	n.wantBytes(maxRecords, true)
	n.round()
	n.wantRound(nil)
	n.wantBytes(files*each-maxRecords, false)

	n.short = true
	n.wantRound(map[fs.Ino]int{n.ino: each})
}
