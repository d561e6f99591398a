package deploy

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/build/buildfile"
	"github.com/wakefs/wakefs/triggers/build/buildstore"
	"github.com/wakefs/wakefs/triggers/script"
)

// A version of a compiled function has only the first line of its build. The deployer copies the
// whole file to the build store, where each node and a rollback find it.

func (d *Deployer) builds() *buildstore.Store { return &buildstore.Store{Client: d.c, Self: d.Self} }

// buildsFingerprint returns a string that changes whenever the stored builds of a function do, so
// that a scan restores one that was deleted. Changes to them then cause a scan.
func (d *Deployer) buildsFingerprint(ctx context.Context, name string, f sources) (string, error) {
	if !d.listing.functions[f[0].path].Compiled {
		return "", nil
	}
	folders, stored, err := d.builds().List(ctx, name)
	for _, ino := range folders {
		d.listing.files[ino] = true
	}

	var b strings.Builder
	for _, e := range stored {
		d.listing.files[e.Attr.Ino] = true
		fmt.Fprintln(&b, e.Attr.Ino, e.Attr.DataVersion)
	}
	return b.String(), err
}

// keepBuild copies the build among a function's files to the store, unless that has it. old is the
// function's registration, or nil.
func (d *Deployer) keepBuild(ctx context.Context, f sources, spec *script.Spec, owner fs.Cred, old *fs.Trigger,
) (refused, err error) {
	if !spec.Compiled {
		return nil, nil
	}
	store := d.builds()
	if err := store.Check(ctx, spec.Name, spec.Build); !errors.Is(err, buildstore.ErrMissing) {
		return nil, err
	}

	at := script.BuildFile(strings.TrimSuffix(f[0].path, ".go"))
	saved := f[slices.IndexFunc(f, func(x file) bool { return x.path == at })].attr.Ino
	var live *script.Build
	if old != nil && old.Version != "" {
		live, err = d.buildOf(ctx, old.Name, old.Version)
	}
	if err == nil {
		err = store.Write(ctx, spec.Name, spec.Build, saved, owner, live)
	}
	if errors.Is(err, buildfile.ErrDamaged) {
		return fmt.Errorf("%s: %w; copy it again, or run `wakefs function build`", path.Base(at), err), nil
	}
	if kind := fs.KindOf(err); kind == fs.KindNoSpace || kind == fs.KindQuota || kind == fs.KindCorrupt {
		return fmt.Errorf("cannot store its build in %s: %w; make room, and save the script again", buildstore.Dir, err), nil
	}
	return nil, err
}

// buildOf returns the build of a version, or nil if it is interpreted.
func (d *Deployer) buildOf(ctx context.Context, name, version string) (*script.Build, error) {
	src, err := d.c.Meta().TriggerSource(ctx, name, version)
	if err != nil {
		return nil, err
	}
	files, err := script.Unpack(name, src)
	if err != nil || !script.IsCompiled(name, files) {
		return nil, err
	}
	return script.ParseBuild(files[script.BuildFile(name)]), nil
}

// ErrNoBuild is the error for a build that is not stored, or not whole.
var ErrNoBuild = buildstore.ErrMissing

// StoredBuild returns the content of a build that a function has had, or [ErrNoBuild].
func (d *Deployer) StoredBuild(ctx context.Context, name string, b *script.Build) ([]byte, error) {
	return d.builds().Read(ctx, name, b)
}

// CheckStoredBuild returns an error if a version is compiled, and its build is no longer there.
func (d *Deployer) CheckStoredBuild(ctx context.Context, name, version string) error {
	b, err := d.buildOf(ctx, name, version)
	if b != nil {
		err = d.builds().Check(ctx, name, b)
	}
	if errors.Is(err, buildstore.ErrMissing) {
		return fs.Errorf("rollback", fs.KindNotFound, name, "version %.10s: %v; only the last %d are kept, so build "+
			"its source again", version, err, buildstore.Kept)
	}
	return err
}
