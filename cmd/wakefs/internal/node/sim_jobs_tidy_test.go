//go:build sim

package node

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// tooWide is the version of "tidy" that removes all files of its folder, and not only *.old.
const tooWide = 1

// correctCleanUp deploys that version. It then saves a corrected one or rolls back, and undoes the
// damage with --again. All along, files arrive, and the function may be renamed.
func (w *workshop) correctCleanUp(rng *rand.Rand) {
	good := w.saveTidy(rng, 0)
	w.litter(rng)
	bad := w.saveTidy(rng, tooWide)
	w.litter(rng)

	if rng.IntN(2) == 0 {
		w.saveTidy(rng, 2)
	} else {
		w.onTidy(rng, "rolled back", func(p *process, name string) error {
			_, err := command[string](p, string(admin.RollBackFunction), admin.FunctionRequest{Trigger: name, Version: versionOf(name, good)})
			return err
		})
	}
	w.litter(rng)

	w.onTidy(rng, "undone", func(p *process, name string) error {
		socket := admin.Dial(admin.Socket(p.dir))
		defer socket.Close()

		var last admin.UndoReport
		q := admin.UndoRequest{Trigger: name, Version: versionOf(name, bad), Again: true}
		err := admin.Undo.Each(p.ctx, socket, q, func(r admin.UndoReport) error { last = r; return nil })
		if err == nil && !last.Done {
			return errors.New("the undo has broken off")
		}
		return err
	})
	w.litter(rng)
}

func versionOf(function, source string) string {
	return script.VersionOf(map[string]string{function + ".go": source})
}

// saveTidy returns the source of a version when that is live.
func (w *workshop) saveTidy(rng *rand.Rand, version int) (source string) {
	rule := "on ready /junk/*.old"
	if version == tooWide {
		rule = "on ready /junk/*"
	}
	source = w.saveScript(rng, "tidy", rule, fmt.Sprint("budget ops=", baseOps+version), "concurrency 1")

	rng = split(rng)
	w.until("the saved tidy is live", func() error {
		name := w.nameOf("tidy")
		if live := w.function(name, rng).Version; live != versionOf(name, source) {
			return fmt.Errorf("%s has %q", name, live)
		}
		return nil
	})
	return source
}

// onTidy repeats a command until it succeeds.
func (w *workshop) onTidy(rng *rand.Rand, done string, do func(p *process, name string) error) {
	o := operator{w.simulation, split(rng)}
	w.until("tidy is "+done, func() error {
		p := o.anyNode(o.rng)
		if p == nil {
			return errors.New("no node is running")
		}
		return do(p, w.nameOf("tidy"))
	})
}

// litter writes files of both kinds, and then may rename the function.
func (w *workshop) litter(rng *rand.Rand) {
	for range 1 + rng.IntN(3) {
		name := fmt.Sprint("/junk/", len(w.junk), pick(rng, ".old", ".keep", ".keep"))
		w.put(rng, name, "x")
		w.junk = append(w.junk, name)
	}

	dawdle(rng)
	w.maybeRename(rng, "tidy")
}

func (w *workshop) tidy(rng *rand.Rand, c *wake.Context, e wake.Event) error {
	if version := c.Budget().Ops - baseOps; version != tooWide && path.Ext(e.Path) != ".old" {
		w.fatalf("version %d of tidy is called for %s, which its rule does not select", version, e.Path)
	}

	dawdle(rng)
	return c.Remove(e.Path)
}

func (w *workshop) judgeJunk() {
	for _, name := range w.junk {
		if _, exists := w.read(name); exists != (path.Ext(name) == ".keep") {
			w.fatalf("after the clean-up and its undo, that %s exists is %v", name, exists)
		}
	}
}
