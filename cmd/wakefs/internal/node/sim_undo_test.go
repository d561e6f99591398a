//go:build sim

package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A mishap is a file that the function spoil damages, and that an undo must bring back. The
// archivist advances it by one stage in each step, so that faults and chores fall in between.
type mishap struct {
	name  string // in /kept; empty between mishaps
	stage int
}

// The stages of a mishap.
const (
	written  = iota // the file is acknowledged
	provoked        // so is the file that wakes the function
	spoiled         // the function's changes have been seen
)

// spoil is the body of the function of that name. It replaces one file and creates another.
func spoil(c *wake.Context, e wake.Event) error {
	name := "/kept/" + path.Base(e.Path)
	return errors.Join(c.WriteFile(name, []byte("spoiled")), c.WriteFile(name+".litter", nil))
}

// advance takes the mishap to its next stage, unless a fault gets in the way.
func (a *archivist) advance(l *process) {
	m := &a.mishap
	switch {
	case m.name == "":
		name := fmt.Sprint("k", a.n)
		if !a.s.affords(name) {
			return
		}
		if a.acked(l, "writing "+name, l.files.WriteFile(l.ctx, &fs.Cred{}, "/kept/"+name, contentOf(name), 0o666)) {
			*m = mishap{name: name}
		}
	case m.stage == written:
		if a.acked(l, "waking spoil", l.files.WriteFile(l.ctx, &fs.Cred{}, "/spoil/"+m.name, []byte("x"), 0o666)) {
			m.stage = provoked
		} else {
			*m = mishap{} // the function may or may not run
		}
	case m.stage == provoked:
		if _, err := l.files.Resolve(l.ctx, "/kept/"+m.name+".litter", true); err == nil {
			m.stage = spoiled
		}
	default:
		p := a.s.anyNode(a.rng)
		if p == nil {
			return
		}
		if err := undoSpoil(p); err != nil { // it can be repeated
			a.s.logf("%s: the undo failed: %v", p.addr, err)
			return
		}
		a.s.logf("%s has undone the damage to %s", p.addr, m.name)
		a.restored = append(a.restored, m.name)
		*m = mishap{}
	}
}

// undoSpoil runs `wakefs function undo` for the live version of spoil.
func undoSpoil(p *process) error {
	f, err := command[admin.FunctionDetail](p, "trigger.show", admin.FunctionRequest{Trigger: "spoil"})
	if err != nil {
		return err
	}
	c := admin.Dial(admin.Socket(p.dir))
	defer c.Close()
	ctx, cancel := context.WithTimeout(p.ctx, time.Minute)
	defer cancel()
	var r admin.UndoReport
	err = admin.Lines(ctx, c, "undo", admin.UndoRequest{Trigger: f.Name, Version: f.Version}, func(line []byte) error {
		return json.Unmarshal(line, &r)
	})
	if err == nil && !r.Done {
		err = errors.New("the last report is missing")
	}
	return err
}

// finishMishap undoes the damage that is left when all faults have ended.
func (a *archivist) finishMishap() {
	if a.s.explains(a.s.begun, fs.KindNoSpace) { // calls may be dead, and history may have given way
		a.restored = nil
		return
	}
	a.s.until("the last mishap is undone", func() error {
		if a.mishap.name == "" {
			return nil
		}
		a.begun = time.Now()
		a.advance(pick(a.rng, a.s.running()...))
		return fmt.Errorf("%+v", a.mishap)
	})
}

// checkRestored verifies on one node that each undo has taken back both changes of its call.
func (a *archivist) checkRestored(l *process) {
	for _, name := range a.restored {
		a.s.until("the undo of "+name+" shows on "+l.addr, func() error {
			b, err := readFile(l.ctx, l.files, "/kept/"+name)
			if err != nil || !bytes.Equal(b, contentOf(name)) {
				return fmt.Errorf("it has %d bytes of %d, %v", len(b), len(contentOf(name)), err)
			}
			if _, err := l.files.Resolve(l.ctx, "/kept/"+name+".litter", true); fs.KindOf(err) != fs.KindNotFound {
				return fmt.Errorf("the call's new file is still there: %v", err)
			}
			return nil
		})
	}
}
