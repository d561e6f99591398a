package install

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
)

// An Installer changes the functions in a file system, as one user. It is safe for concurrent use.
type Installer struct {
	Meta    fs.Meta
	Stripes *client.Stripes
	Clock   func() int64 // ns since the Unix epoch
	// Cred is the user, whose permissions apply. Only root may change the functions of others.
	Cred fs.Cred
	// Owner gets what root creates, unless the request or the folder has another owner.
	Owner fs.Cred
	// Check says why a script cannot go live; see deploy.Deployer.CheckAhead. It is not called
	// for a plan that has been reviewed.
	Check func(context.Context, *script.Program) (refused, err error)
	// Build returns the whole file of a build, of which a request has only the first line. It may be
	// nil if no function is compiled.
	Build func(ctx context.Context, name string, b *script.Build) ([]byte, error)
	// Inlined, if set, is told of each file that was written, as by client.Options.Inlined.
	Inlined func(fs.Ino)
}

// Run carries out a request, or only plans it. t is the function's registration, or nil. When Run
// returns, the files are saved, and the deployer has yet to make them live.
func (in *Installer) Run(ctx context.Context, q *funcapi.InstallRequest, t *fs.Trigger) (p *Plan, err error) {
	var written []fs.Ino
	err = in.transact(ctx, func(v *view) (commit bool, err error) {
		w := &writer{view: v, in: in}
		if p, err = in.run(w, q, t); err != nil {
			return false, err
		}
		written = w.written
		return !q.DryRun, nil
	})
	if err != nil {
		return nil, err
	}
	for _, ino := range written {
		if !q.DryRun && in.Inlined != nil {
			in.Inlined(ino)
		}
	}
	return p, nil
}

// transact calls f with a new speculation, and commits that if f says so.
func (in *Installer) transact(ctx context.Context, f func(*view) (commit bool, err error)) error {
	attempt := func(spec fs.Speculation, c *client.Client) error {
		root, err := (&host.Resolver{Client: c, UID: in.Cred.UID}).Resolve(ctx, fs.ScriptDir, true)
		if err != nil {
			return err
		}
		v := &view{ctx: ctx, spec: spec, c: c, root: root}
		commit, err := f(v)
		if err != nil || !commit || len(spec.Tx().Ops)+len(v.notes) == 0 {
			return err
		}
		tx := *spec.Tx()
		tx.Ops = slices.Concat(tx.Ops, v.notes)
		_, err = in.Meta.Propose(ctx, &tx, fs.Committed)
		return err
	}
	o := client.Options{Meta: in.Meta, Stripes: in.Stripes, Clock: in.Clock}
	return client.RetryConflicts(func() error { return client.Speculate(ctx, o, in.Cred, attempt) })
}

// run plans a request, and writes its files in the speculation.
func (in *Installer) run(w *writer, q *funcapi.InstallRequest, t *fs.Trigger) (*Plan, error) {
	if q.Action != funcapi.Set {
		if err := CheckName(q.Name); err != nil {
			return nil, err
		}
	}
	old, err := in.find(w.view, q, t)
	if err != nil {
		return nil, err
	}
	main := ScriptPath(q.Name)
	var now *Present
	if old != nil {
		now = &old.Present
		if q.Action == funcapi.Set {
			main = old.paths[0]
		}
	}
	owner, err := w.chooseOwner(q, main, old)
	if err != nil {
		return nil, err
	}
	p, err := Decide(q, now, owner)
	if err != nil {
		return nil, err
	}
	p.Same = p.Same && !w.chown
	if q.Token == "" && !p.Same {
		if err := in.check(w.ctx, p); err != nil {
			return nil, err
		}
	}
	if err := w.write(p, main, old, q); err != nil {
		return nil, err
	}
	p.Same = len(w.spec.Tx().Ops) == 0 // its lock may differ
	if err := w.remember(q); err != nil {
		return nil, err
	}
	return p, Verify(w.view, q.Name, main, p.Files)
}

// check compiles and loads the planned version.
func (in *Installer) check(ctx context.Context, p *Plan) error {
	prog, err := script.Compile(p.Name, p.Files)
	if err != nil {
		return err
	}
	refused, err := in.Check(ctx, prog)
	return errors.Join(refused, err)
}

// saved is a function's files in the file system.
type saved struct {
	Present
	paths []string // beginning with the script's; none if it is Missing
	attr  fs.Attr  // of the script
}

// find reads the function that a request is about. It returns nil if there is none.
func (in *Installer) find(v *view, q *funcapi.InstallRequest, t *fs.Trigger) (*saved, error) {
	if t == nil {
		return nil, nil
	}
	if in.Cred.UID != 0 && in.Cred.UID != t.Owner.UID {
		return nil, refuse(q, "another user has a function of this name")
	}
	if registry.IsMissing(t) && !registry.HasScript(t) {
		return in.findMissing(v, q, t)
	}
	main, attr, err := in.locate(v, t)
	if fs.KindOf(err) == fs.KindNotFound {
		return nil, refuse(q, "its script has just been removed or replaced, or it is a watch; "+
			"try again, or choose another name")
	}
	if err != nil {
		return nil, err
	}
	if from, err := v.spec.GetXattr(v.ctx, attr.Ino, deploy.PublishedAttr); err == nil {
		return nil, refuse(q, "its script is published from %s: change it there", from)
	}
	s := &saved{attr: attr, Present: Present{Owner: t.Owner.UID, Version: t.Version, Refused: t.Refused != ""}}
	if s.paths, s.Files, err = Read(v, t.Name, main); err != nil {
		return nil, err
	}
	if err := in.checkAuthors(v, q, s); err != nil {
		return nil, err
	}
	s.Lock, _ = in.lockOf(v, main)
	s.Live, err = in.liveFiles(v.ctx, t)
	return s, err
}

// findMissing is find for a function that has only its registration left.
func (in *Installer) findMissing(v *view, q *funcapi.InstallRequest, t *fs.Trigger) (*saved, error) {
	switch {
	case q.Action == funcapi.Set:
		return nil, refuse(q, "its script is missing; save or install it again first")
	case t.Version == "":
		return nil, nil
	}
	live, err := in.liveFiles(v.ctx, t)
	if err != nil {
		return nil, err
	}
	label, err := in.Label(v.ctx, t)
	if err != nil {
		return nil, err
	}
	now := Present{Files: live, Live: live, Owner: t.Owner.UID, Version: t.Version, Refused: true, Missing: true}
	if label != "" {
		now.Lock = &funcapi.Lock{Label: label}
	}
	return &saved{Present: now, attr: fs.Attr{UID: t.Owner.UID, GID: t.Owner.GID}}, nil
}

// liveFiles returns the files of a function's live version, if it has one.
func (in *Installer) liveFiles(ctx context.Context, t *fs.Trigger) (map[string]string, error) {
	if t.Version == "" {
		return nil, nil
	}
	stored, err := in.Meta.TriggerSource(ctx, t.Name, t.Version)
	if err != nil {
		return nil, err
	}
	return script.Unpack(t.Name, stored)
}

// locate returns the path and the attributes of a registered script. KindNotFound if it is gone.
func (in *Installer) locate(v *view, t *fs.Trigger) (string, fs.Attr, error) {
	if !registry.HasScript(t) {
		return "", fs.Attr{}, fs.KindNotFound
	}
	root, err := in.Meta.Path(v.ctx, v.root.Ino) // it differs from fs.ScriptDir if that is a link
	if err != nil {
		return "", fs.Attr{}, err
	}
	whole, err := in.Meta.Path(v.ctx, t.Source)
	if err != nil {
		return "", fs.Attr{}, err
	}
	named := ScriptPath(t.Name)
	// A script with several hard links may have another first name.
	for _, main := range []string{named, path.Dir(named) + ".go", strings.TrimPrefix(whole, root+"/")} {
		a, err := v.lookup(path.Clean("./" + main))
		if fs.KindOf(err) == fs.KindAccess || fs.Undecided(err) {
			return "", a, err
		}
		if err != nil {
			continue
		}
		if a.Ino == t.Source {
			return main, a, nil
		}
	}
	return "", fs.Attr{}, fs.KindNotFound
}

// lockOf returns the lock of the script at main, or nil. A lock is trusted if no other user can
// have written it. Any other loses its label, by which an apply would take the function for its
// own.
func (in *Installer) lockOf(v *view, main string) (l *funcapi.Lock, trusted bool) {
	a, err := v.lookup(LockPath(main))
	l = ReadLock(v, main)
	if l == nil || err != nil {
		return nil, false
	}
	hasTrustedOwner := a.UID == 0 || a.UID == in.Cred.UID || a.UID == in.Owner.UID
	trusted = hasTrustedOwner && a.Mode&0o022 == 0
	if !trusted {
		l.Label = ""
	}
	return l, trusted
}

// Origin returns where a function was installed from, or nil. files, unless nil, are those of one
// of its versions.
func (in *Installer) Origin(ctx context.Context, t *fs.Trigger, files map[string]string) (o *funcapi.Origin, err error) {
	err = in.transact(ctx, func(v *view) (bool, error) {
		main, _, err := in.locate(v, t)
		if err != nil {
			return false, err
		}
		if l, trusted := in.lockOf(v, main); l != nil {
			o = &funcapi.Origin{Lock: *l, Trusted: trusted, Differs: len(files) > 0 && l.SHA256 != Sum(t.Name, files)}
		}
		return false, nil
	})
	if fs.KindOf(err) == fs.KindNotFound {
		return nil, nil
	}
	return o, err
}
