package deploy

import (
	"context"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/admit"
	"github.com/wakefs/wakefs/triggers/run/gate"
	"github.com/wakefs/wakefs/triggers/script"
)

// The change feed begins anew with each leader. If it does not reach back to a save, the deployer
// searches the folders of the new rules for the files that have changed since. That goes by the
// clocks, so it only adds events, and drops none.

// A debt is the content of that note.
type debt struct {
	before []fs.Match // the rules that have had their arrivals
	saved  int64      // ns
}

func (b *debt) encode() []byte { return (&fs.Trigger{On: b.before, Deployed: b.saved}).Append(nil) }

// noteDebt returns the operation that stores a debt. A removed function may have left its note.
func (d *Deployer) noteDebt(ctx context.Context, name string, owed *debt) (fs.Op, error) {
	old, err := d.c.Meta().Note(ctx, registry.CatchUpNote(name))
	return &fs.PutNote{Name: registry.CatchUpNote(name), Old: old, Value: owed.encode()}, err
}

// resumeCatchUps completes the catch-ups that an error or a failover has interrupted.
func (d *Deployer) resumeCatchUps(ctx context.Context, registered []fs.Trigger) error {
	for i := range registered {
		t := &registered[i]
		note, err := d.c.Meta().Note(ctx, registry.CatchUpNote(t.Name))
		if err != nil {
			return err
		}
		if len(note) == 0 {
			continue
		}

		var stored fs.Trigger
		stored.Decode(&fs.Decoder{B: note})
		owed := debt{before: stored.On, saved: stored.Deployed}

		d.dispatcher.BeginSave(t.Name)
		arrivals, err := d.search(ctx, t, &owed)
		if err != nil {
			return err
		}
		if err := d.settleDebt(ctx, t, note, arrivals); err != nil {
			return err
		}
	}
	return nil
}

// clockAhead allows for a writer whose clock is ahead of the leader's. Files from after the
// deployment have had their events.
const clockAhead = time.Minute

// A fileSearch finds the files that only new rules want.
type fileSearch struct {
	meta     fs.Meta
	view     gate.View
	rules    []fs.Match
	owed     *debt
	until    int64    // ns
	folders  []string // all that the rules match is below these
	arrivals []fs.Event
}

// search returns the arrivals that t has missed between its save and its deployment.
func (d *Deployer) search(ctx context.Context, t *fs.Trigger, owed *debt) ([]fs.Event, error) {
	view, done := admit.ViewAs(ctx, d.c.Meta(), fs.Cred{})
	defer done()

	s := fileSearch{meta: d.c.Meta(), view: view, rules: t.On, owed: owed, until: t.Deployed + int64(clockAhead)}
	for _, m := range t.On {
		for _, glob := range m.Globs {
			literal := glob[:strings.IndexAny(glob+"*", `*?[{\`)]
			s.folders = append(s.folders, path.Dir(literal+"x"))
		}
	}

	err := s.walk(ctx, "/", fs.RootIno)
	return s.arrivals, err
}

func (s *fileSearch) walk(ctx context.Context, at string, dir fs.Ino) error {
	concerns := func(folder string) bool { return script.Within(at, folder) || script.Within(folder, at) }
	if at == Dir || at == fs.UploadDir || !slices.ContainsFunc(s.folders, concerns) {
		return nil
	}

	for entry, err := range fs.Entries(ctx, s.meta, dir, "") {
		if err != nil {
			return registry.IgnoreGone(err)
		}
		if err := s.visit(ctx, path.Join(at, entry.Name), &entry.Attr); err != nil {
			return err
		}
	}
	return nil
}

func (s *fileSearch) visit(ctx context.Context, p string, a *fs.Attr) error {
	if a.IsDir() {
		return s.walk(ctx, p, a.Ino)
	}

	meanwhile := s.owed.saved <= a.Ctime && a.Ctime <= s.until
	if !meanwhile || !wantsArrival(s.rules, p) || wantsArrival(s.owed.before, p) {
		return nil
	}

	f, err := s.view.Follow(ctx, p, a.Ino)
	if err == nil && !f.Gone() && !f.Writing {
		s.arrivals = append(s.arrivals, arrivalOf(p, &f.Attr))
	}
	return err
}
