package meta

import (
	"fmt"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestLargeUndo takes back a call whose undo exceeds a limit of one Tx, as a dry run and for real,
// and redoes it. The call only removes files, but their inline data must come back.
func TestLargeUndo(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	const files = 8
	for name, limit := range map[string]func(*Options){
		"log":                  func(o *Options) { o.maxTxBytes = 5 << 20 },
		"memory of a follower": func(o *Options) { o.TxMemory = map[string]int64{"n2": 16 << 20}[o.Name] },
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				g := newGrid(t)
				for i := range 2 { // the second has no vote
					x := g.add(fmt.Sprint("n", i+1), i > 0)
					x.adjust = limit
					x.start()
				}
				n := g.nodes[0].node
				until(t, "both nodes to be members", func() bool { return n.Leads() && len(n.Members()) == 2 })
				until(t, "a heartbeat", func() bool { return name == "log" || n.log.LeastTxMemory() > 0 })
				m := openSession(t, n, "test")
				mustPropose(t, m, &fs.SetHistory{Mode: fs.HistoryOn})
				mustPropose(t, m, &fs.PutTrigger{Trigger: fs.Trigger{Name: "f", Version: "v"}, Source: []byte("x")})

				table := inlineTable(t, m)
				var removals, reaps []fs.Op
				for i := range files {
					ino := mustPropose(t, m, copies(t, m, table, fmt.Sprint(i), 1).Ops...).Ops[0].Attr.Ino
					removals = append(removals, &fs.Unlink{Parent: fs.RootIno, Name: fmt.Sprint(i, "0")})
					reaps = append(reaps, &fs.Reap{Ino: ino, Max: 100})
				}
				call := mustPropose(t, m, &fs.Enqueue{Trigger: "f"}).Ops[0].ID
				mustPropose(t, m, append(removals, &fs.Ack{ID: fs.InvocationID(call)})...)
				for _, op := range reaps {
					mustPropose(t, m, op)
				}

				rehearsals := func() int {
					list, err := n.dir.FS.ReadDir(rehearsalDir)
					if err != nil {
						t.Fatal(err)
					}
					return len(list)
				}
				for _, c := range []struct {
					dryRun, redo bool
					names        int
				}{{true, false, 1}, {false, false, 1 + files}, {false, true, 1}} {
					q := UndoRequest{Trigger: "f", Version: "v", Redo: c.redo}
					p, err := n.Undo(t.Context(), q, c.dryRun, func(_ UndoProgress, o *UndoOutcome) error {
						if len(o.Changes) != files || (c.dryRun && rehearsals() == 0) {
							t.Errorf("%+v: %+v, with %d rehearsals on the disk", c, o, rehearsals())
						}
						return nil
					})
					if all := names(t, m); err != nil || p.Undone != 1 || len(all) != c.names || rehearsals() > 0 {
						t.Fatalf("%+v: %+v, %v; the files are %q, and %d rehearsals are left", c, p, err, all, rehearsals())
					}
				}
				g.converged()
			})
		})
	}
}
