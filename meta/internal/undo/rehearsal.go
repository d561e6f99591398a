package undo

import (
	"cmp"
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// A Stage is where one run rehearses: as a dry run, for the plan of a replay, and before an undo in
// pieces. However long it is, a rehearsal takes the memory of one Tx, and a few MB.
type Stage struct {
	Now   int64 // ns
	Limit int   // of each Tx's changes; see kv.Overlay.SetLimit
	Disk  Disk  // nil: everything stays in memory

	memory  int   // replaces scratchMemory, in tests
	failure error // the first of Disk
}

// note keeps the first failure of the disk. The cause is not wrapped, because kv.ErrIO would mean
// that the node's own store has failed.
func (st *Stage) note(err error) {
	if err != nil && st.failure == nil {
		st.failure = fs.Errorf("undo", fs.KindOf(err), "", "cannot try it out on the leader's metadata disk: %v; "+
			"make room there, or select fewer changes with --since", err)
	}
}

// DryRun is like Run, on a private copy of r.
func DryRun(ctx context.Context, r kv.Reader, q Request, st *Stage, report func(Progress, *Outcome) error,
) (Progress, error) {
	private := st.rehearse(r)
	p, err := Run(ctx, r, q, private, report)
	private.view.close()
	return p, cmp.Or(st.failure, err)
}

// A rehearsal is a Target that is a private copy of a state.
type rehearsal struct {
	stage   *Stage
	machine *state.Machine
	view    *scratch
}

// rehearse returns a rehearsal, whose view the caller must close.
func (st *Stage) rehearse(r kv.Reader) *rehearsal {
	return &rehearsal{st, state.NewMachine(), st.newScratch(r)}
}

func (s *rehearsal) Propose(op fs.Op, pre ...fs.Pre) (fs.OpResult, error) {
	changes := kv.NewOverlay(s.view)
	changes.SetLimit(s.stage.Limit)
	res, _, err := s.machine.Run(changes, &fs.Tx{Time: s.stage.Now, Pre: pre, Ops: []fs.Op{op}})
	if err != nil {
		return fs.OpResult{}, err
	}
	changes.Flush(s.view)
	return res.Ops[0], s.stage.failure
}

func (s *rehearsal) Record(num fs.TxNum) (state.Hold, error) { return state.GetHold(s.view, num) }

func (s *rehearsal) Read(f func(kv.Reader) error) error { return f(s.view) }

func (s *rehearsal) Stage() *Stage { return s.stage }
