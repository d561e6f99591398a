package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
)

// A folderScan is the state of one scan of Dir. The listing itself is Deployer.listing.
type folderScan struct {
	// quiet says that the folder has not changed for the debounce time. Only then does the scan act
	// on refusals, on absences and on functions of several files.
	quiet      bool
	registered []fs.Trigger
	byName     map[string]*fs.Trigger
	lastHalves map[string]halfCopy // those of the previous scan

	changed bool // a registration has changed
	done    bool // nothing is left for a later scan
	rights  map[string]Rights
	// decided has the state of the script for which each function's events may run. It is nil for a
	// function whose events must go on waiting.
	decided map[string][]fs.Pre
}

// scan deploys the scripts that differ from the last scan. Unless quiet is set and the folder is as
// it was then, it defers some changes and returns done = false.
func (d *Deployer) scan(ctx context.Context, quiet bool) (done bool, err error) {
	s, err := d.planScan(ctx, quiet)
	if err != nil {
		return false, err
	}
	if err := d.runScan(ctx, s); err != nil {
		return false, err
	}
	return s.done, d.settleScan(ctx, s)
}

// planScan finishes what an earlier leader or release has left, and lists the scripts.
func (d *Deployer) planScan(ctx context.Context, quiet bool) (s *folderScan, err error) {
	d.orders.reset()
	s = &folderScan{lastHalves: d.listing.halves}
	if s.registered, err = d.c.Meta().Triggers(ctx); err != nil {
		return nil, err
	}
	if err := d.resumeCatchUps(ctx, s.registered); err != nil {
		return nil, err
	}
	if err := d.dispatcher.Accounts().Refresh(ctx); err != nil {
		return nil, err
	}
	if s.changed, err = d.upgrade(ctx, s.registered); err != nil {
		return nil, err
	}

	s.byName = make(map[string]*fs.Trigger, len(s.registered))
	for i := range s.registered {
		s.byName[s.registered[i].Name] = &s.registered[i]
	}

	here, err := d.list(ctx)
	if err != nil {
		return nil, err
	}
	// A change may have begun since the debounce time ended. Acting on half of it could make a
	// mixture of two versions live.
	s.quiet = quiet && here.fingerprint() == d.listing.fingerprint()
	s.done = s.quiet
	d.listing = here
	for name, f := range here.duplicates { // the script that has a name keeps it
		if t := s.byName[name]; t != nil && t.Source == f[0].attr.Ino {
			here.duplicates[name], here.scripts[name] = here.scripts[name], f
		}
	}

	s.rights = make(map[string]Rights, len(here.scripts))
	s.decided = make(map[string][]fs.Pre, len(here.scripts))
	for i := range s.registered {
		// Unless its script is listed, an editor may be replacing that.
		if !s.quiet && registry.HasScript(&s.registered[i]) {
			s.decided[s.registered[i].Name] = nil
		}
	}
	return s, nil
}

// runScan handles each listed script, and then the functions and scripts that are left over.
func (d *Deployer) runScan(ctx context.Context, s *folderScan) error {
	for name, f := range d.listing.scripts {
		s.decided[name] = d.listing.saveOf(f)
		if err := d.scanScript(ctx, s, name, f); err != nil {
			return err
		}
	}

	if s.quiet {
		return d.scanLeftovers(ctx, s)
	}
	for _, name := range registry.Renaming(s.registered) {
		s.decided[name] = nil
	}
	return nil
}

// settleScan tells the dispatcher which registrations have changed, and which events may run.
func (d *Deployer) settleScan(ctx context.Context, s *folderScan) (err error) {
	if s.changed {
		s.registered, err = d.c.Meta().Triggers(ctx)
		err = errors.Join(err, d.dispatcher.Refresh(ctx))
	}

	d.dispatcher.SavesDecided(s.decided)
	d.judged.Store(newJudgement(s.rights, s.registered))
	return err
}

// scanScript finds the rights of one script, and deploys it if it has changed since the last scan.
func (d *Deployer) scanScript(ctx context.Context, s *folderScan, name string, f sources) error {
	r, err := d.rightsOf(ctx, f)
	if err != nil {
		return registry.IgnoreGone(err) // if it was removed concurrently, another scan follows
	}
	was := s.byName[name]
	if reservedAgainst(was, &r) {
		d.listing.reserved[name] = f
		return nil
	}
	s.rights[name] = r

	regrouped, err := d.followAccount(ctx, was, &r)
	if err != nil {
		return err
	}
	s.changed = s.changed || regrouped

	p := &deployment{name: name, sources: f, rights: &r, old: was, quiet: s.quiet}
	fingerprint, err := d.fingerprintOf(ctx, p)
	switch {
	case err != nil:
		return err
	// Without a registration, the function was removed, and an undo has brought its files back.
	case d.seen[name] == fingerprint && was != nil:
		return nil
	case was != nil && registry.IsRegisteredWatch(was): // the script would get the watch's events
		return d.markAll(ctx, f, fmt.Errorf("%s is the name of a watch: give the script another name", name))
	}
	return d.scanChanged(ctx, s, p)
}

// fingerprintOf returns a value that changes with a script's files, its rights and its builds.
func (d *Deployer) fingerprintOf(ctx context.Context, p *deployment) (string, error) {
	builds, err := d.buildsFingerprint(ctx, p.name, p.sources)
	return p.sources.fingerprint() + p.rights.fingerprint() + builds, err
}

// scanChanged deploys a script that has changed, unless it is still being copied.
func (d *Deployer) scanChanged(ctx context.Context, s *folderScan, p *deployment) error {
	half, err := d.findHalfCopy(ctx, p.sources, s.lastHalves[p.name])
	if err != nil {
		return err
	}
	d.listing.halves[p.name] = half
	if time.Now().Before(half.due) {
		s.decided[p.name] = nil
		s.done = false
		return nil
	}

	p.disabled = p.old != nil && p.old.Disabled
	if p.old == nil || p.old.Version == "" {
		p.old = cmp.Or(d.renamed(s.registered, p.sources, p.rights), p.old)
	}
	if p.old != nil && p.old.Name != p.name {
		if err := d.finishRenameTo(ctx, s.registered, p.old); err != nil {
			return err
		}
	}

	result, err := d.deploy(ctx, p)
	if err != nil {
		return err
	}
	s.changed = s.changed || result.changed

	fingerprint, err := d.fingerprintOf(ctx, p) // again, since the deployment may have stored a build
	switch {
	case err != nil:
		return err
	case !result.deferred && half.refused == nil:
		d.seen[p.name] = fingerprint
	case !s.quiet:
		s.decided[p.name] = nil
	}
	return nil
}

// scanLeftovers handles the functions and builds that have no script, and the scripts that cannot
// have their names.
func (d *Deployer) scanLeftovers(ctx context.Context, s *folderScan) error {
	missing, swept, err := d.sweep(ctx, s.registered)
	if err != nil {
		return err
	}
	s.changed = s.changed || swept

	exists := func(name string) bool {
		return d.listing.scripts[name] != nil || d.listing.kept[name] || slices.Contains(missing, name)
	}
	if err := d.builds().Sweep(ctx, exists); err != nil {
		return err
	}

	for name, f := range d.listing.reserved {
		if err := d.refuseName(ctx, name, f, errReserved(s.byName[name])); err != nil {
			return err
		}
	}
	for name, f := range d.listing.duplicates {
		taken := fmt.Errorf("%s already defines the function %s: give this script another name",
			d.listing.scripts[name][0].path, name)
		if err := d.refuseName(ctx, name, f, taken); err != nil {
			return err
		}
	}
	return nil
}

// refuseName tells a script why it cannot have its name. The function of that name stays as it is.
func (d *Deployer) refuseName(ctx context.Context, name string, f sources, refused error) error {
	marked, err := d.mark(ctx, &f[0].attr, refused)
	if marked && err == nil {
		d.record(funcapi.Entry{Trigger: name, Path: f[0].path, Result: funcapi.ResultRefused, Error: refused.Error()})
	}
	return err
}
