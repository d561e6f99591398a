package triggers

import (
	"context"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/host"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// steppedMeta calls step before each lookup and each change in its transactions.
type steppedMeta struct {
	fs.Meta
	step func()
}

func (m steppedMeta) Speculate(o fs.SpeculateOptions) fs.Speculation {
	return steppedView{m.Meta.Speculate(o), m.step}
}

type steppedView struct {
	fs.Speculation
	step func()
}

func (v steppedView) Lookup(ctx context.Context, dir fs.Ino, name string) (fs.Attr, error) {
	v.step()
	return v.Speculation.Lookup(ctx, dir, name)
}

func (v steppedView) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	v.step()
	return v.Speculation.Propose(ctx, tx, wait)
}

// A rival creates the folders of a call's file, or the file itself, at each step of the call in
// turn. That may be a conflict, but is no error for the function.
func TestRivalCreatesNameFirst(t *testing.T) {
	writers := map[string]func(w world, name, text string) error{
		"WriteFile":     func(w world, name, text string) error { return w.WriteFile(name, []byte(text)) },
		"WriteFileFrom": func(w world, name, text string) error { return w.WriteFileFrom(name, []byte(text), "/in") },
	}
	for method, write := range writers {
		for _, tt := range []struct{ name, own, rivals string }{
			{"folders", "/out/new/a", "/out/new/b"},
			{"folders and file", "/out/new/a", "/out/new/a"},
			{"file", "/a", "/a"},
		} {
			t.Run(method+"/"+tt.name, func(t *testing.T) {
				step := 1
				for writeBesideRival(t, write, tt.own, tt.rivals, step) {
					step++
				}
				if step < 3 {
					t.Error("the rival has never come between two steps")
				}
			})
		}
	}
}

// writeBesideRival writes own in a call, and commits rivals before the given step of that call. It
// reports whether the call has so many steps.
func writeBesideRival(t *testing.T, write func(w world, name, text string) error, own, rivals string, step int) bool {
	c := newCluster(t)
	c.asRoot(func(w world, _ *host.Host) { w.file("/in", ada, ada, 0o600) })

	steps := 0
	meta := steppedMeta{c.meta, func() {
		steps++
		if steps == step {
			c.asRoot(func(w world, _ *host.Host) { must(t, write(w, rivals, "the rival's")) })
		}
	}}
	h := host.New(t.Context(), meta, c.d.o.Stripes, c.clock, &fs.Trigger{Name: "test"}, nil)
	call := world{wake.NewContext(h, wake.Invocation{Budget: waketest.Budget}), t, h.Lchown}
	if err := write(call, own, "own"); err != nil {
		t.Fatalf("step %d: %v", step, err)
	}
	if steps < step {
		return false
	}

	tx := h.Tx()
	if rebased := h.Rebase(t.Context(), c.meta, tx); rebased != nil {
		tx = rebased
	}
	want := map[string]string{rivals: "the rival's"}
	if _, err := c.meta.Propose(t.Context(), tx, fs.Committed); err == nil {
		want[own] = "own"
	} else if own != rivals || fs.KindOf(err) != fs.KindConflict {
		t.Fatalf("step %d: the commit: %v", step, err)
	}

	after, _ := c.worldOf(fs.Cred{})
	for name, text := range want {
		if got, err := after.ReadFile(name); string(got) != text || err != nil {
			t.Errorf("step %d: %s holds %q, want %q: %v", step, name, got, text, err)
		}
	}
	return true
}
