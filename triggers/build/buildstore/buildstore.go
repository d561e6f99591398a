// Package buildstore keeps the builds of compiled functions, as Dir/FUNCTION/ID. They are ordinary
// files, so they are erasure-coded, and part of snapshots and of the off-site copy.
//
// Users may be able to write the folder above the store. So it follows no link, uses only folders
// of root or the node's user, never writes into a file that exists, and deletes only files that are
// named like builds. A version names the hashes of its build, and every read checks them.
package buildstore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/build/buildfile"
	"github.com/wakefs/wakefs/triggers/script"
)

const (
	// Dir is the folder of the store.
	Dir = fs.ScriptDir + "/.builds"
	// Kept is how many builds of a function stay, besides the live one. It bounds the space that a
	// user can take here, outside the quota of her folder.
	Kept = 20
)

// ErrMissing is the error for a build that the store does not have whole.
var ErrMissing = errors.New("its build is missing from " + Dir + ", or damaged")

// A Store is safe for concurrent reads. One goroutine in the cluster may change it.
type Store struct {
	Client *client.Client
	Self   fs.Cred // the node's user, who gets the folders
}

var root = &fs.Cred{}

// find returns a folder of the store: its own, and then that of each name. KindNotFound if one of
// them is missing or no folder.
func (s *Store) find(ctx context.Context, names ...string) (fs.Attr, error) {
	dir, err := s.Client.Resolve(ctx, fs.ScriptDir, true)
	for _, name := range append([]string{path.Base(Dir)}, names...) {
		if err != nil {
			return dir, err
		}
		dir, err = s.Client.Meta().Lookup(ctx, dir.Ino, name)
		if err == nil && !dir.IsDir() {
			err = fs.KindNotFound
		}
	}
	return dir, err
}

// Check returns ErrMissing unless the store has a build whole.
func (s *Store) Check(ctx context.Context, function string, b *script.Build) error {
	return s.read(ctx, function, b, func(r io.Reader) error { return buildfile.Verify(b, r) })
}

// Read returns the content of a build's file.
func (s *Store) Read(ctx context.Context, function string, b *script.Build) ([]byte, error) {
	var content bytes.Buffer
	err := s.read(ctx, function, b, func(r io.Reader) error {
		content.Grow(int(b.Size()))
		return buildfile.Verify(b, io.TeeReader(r, &content))
	})
	if err != nil {
		return nil, err
	}
	return content.Bytes(), nil
}

// Attach is buildfile.Attach for a stored build. unusable says why this node cannot run the build,
// and err why it cannot tell.
func (s *Store) Attach(ctx context.Context, prog *script.Program) (attached *script.Program, unusable, err error) {
	err = s.read(ctx, prog.Spec.Name, prog.Spec.Build, func(r io.Reader) error {
		attached, unusable = buildfile.Attach(prog, r)
		return nil
	})
	switch {
	case errors.Is(err, ErrMissing):
		return nil, err, nil
	case err != nil:
		return nil, nil, err
	case errors.Is(unusable, buildfile.ErrDamaged):
		return nil, ErrMissing, nil
	}
	return attached, unusable, nil
}

// read passes a stored build to use, which must verify it.
func (s *Store) read(ctx context.Context, function string, b *script.Build, use func(io.Reader) error) error {
	a, err := s.find(ctx, function)
	if err == nil {
		a, err = s.Client.Meta().Lookup(ctx, a.Ino, b.ID())
	}
	if fs.KindOf(err) == fs.KindNotFound || (err == nil && (!a.IsRegular() || a.Size != b.Size())) {
		return ErrMissing
	}
	if err != nil {
		return err
	}

	var failed error
	err = s.readFile(ctx, a.Ino, func(r io.Reader) { failed = use(r) })
	switch {
	case fs.Undecided(err) || ctx.Err() != nil:
		return cmp.Or(err, ctx.Err())
	case err != nil:
		return fmt.Errorf("%w: %v", ErrMissing, err)
	case errors.Is(failed, buildfile.ErrDamaged):
		return ErrMissing
	}
	return failed
}

// List returns the store's folders on the way to a function's builds, and those builds.
func (s *Store) List(ctx context.Context, function string) (folders []fs.Ino, builds []fs.Dirent, err error) {
	store, err := s.find(ctx)
	if err != nil {
		return nil, nil, ignoreMissing(err)
	}
	dir, err := s.find(ctx, function)
	if err != nil {
		return []fs.Ino{store.Ino}, nil, ignoreMissing(err)
	}

	builds, err = s.buildsIn(ctx, dir.Ino)
	return []fs.Ino{store.Ino, dir.Ino}, builds, err
}

// buildsIn returns the builds in a folder, the newest first.
func (s *Store) buildsIn(ctx context.Context, dir fs.Ino) (list []fs.Dirent, err error) {
	for e, err := range fs.Entries(ctx, s.Client.Meta(), dir, "") {
		if err != nil {
			return nil, ignoreMissing(err)
		}
		if e.Attr.IsRegular() && len(e.Name) == 64 && strings.Trim(e.Name, "0123456789abcdef") == "" {
			list = append(list, *e)
		}
	}
	slices.SortFunc(list, func(a, b fs.Dirent) int { return cmp.Compare(b.Attr.Mtime, a.Attr.Mtime) })
	return list, nil
}

func ignoreMissing(err error) error {
	if fs.KindOf(err) == fs.KindNotFound {
		return nil
	}
	return err
}

// Write stores a copy of the file saved, for the function's owner alone to read. It then deletes
// the oldest builds of the function, except live, which may be nil. It returns buildfile.ErrDamaged
// unless saved has the build b.
func (s *Store) Write(ctx context.Context, function string, b *script.Build, saved fs.Ino, owner fs.Cred,
	live *script.Build,
) error {
	if err := s.copyBuild(ctx, io.Discard, b, saved); err != nil { // it may still be arriving
		return err
	}

	dir, err := s.Client.Resolve(ctx, fs.ScriptDir, true)
	for _, name := range []string{path.Base(Dir), function} {
		if err != nil {
			return err
		}
		dir, err = s.makeFolder(ctx, dir.Ino, name)
	}
	if err != nil {
		return err
	}

	if _, err := s.Client.Unlink(ctx, root, dir.Ino, b.ID(), false); ignoreMissing(err) != nil {
		return err
	}
	h, _, err := s.Client.Create(ctx, root, dir.Ino, b.ID(), 0o400, 0, client.Write)
	if err != nil {
		return err
	}
	err = s.copyBuild(ctx, &stream{ctx: ctx, h: h}, b, saved)
	if err == nil {
		err = h.Fsync(ctx)
	}
	if err := cmp.Or(err, h.Release(ctx)); err != nil {
		_, kept := s.Client.Unlink(ctx, root, dir.Ino, b.ID(), false)
		return errors.Join(err, ignoreMissing(kept))
	}
	if err := s.chown(ctx, h.Ino(), &owner); err != nil {
		return err
	}
	if err := s.makeNewest(ctx, dir.Ino, h.Ino()); err != nil {
		return err
	}

	return s.remove(ctx, function, func(age int, id string) bool {
		return age >= Kept && id != b.ID() && (live == nil || id != live.ID())
	})
}

// makeNewest dates a build after the others in its folder, whose times may come from a wrong clock.
func (s *Store) makeNewest(ctx context.Context, dir, build fs.Ino) error {
	list, err := s.buildsIn(ctx, dir)
	if err != nil || len(list) == 0 || list[0].Attr.Ino == build {
		return err
	}
	_, err = s.Client.SetAttr(ctx, root, &fs.SetAttr{Ino: build, Set: fs.SetMtime, Mtime: list[0].Attr.Mtime + 1})
	return err
}

// copyBuild copies a file, and returns buildfile.ErrDamaged unless it has the build b.
func (s *Store) copyBuild(ctx context.Context, to io.Writer, b *script.Build, from fs.Ino) error {
	var failed error
	err := s.readFile(ctx, from, func(r io.Reader) { failed = buildfile.Verify(b, io.TeeReader(r, to)) })
	if fs.KindOf(err) == fs.KindNotFound {
		return buildfile.ErrDamaged
	}
	return cmp.Or(err, failed)
}

func (s *Store) chown(ctx context.Context, ino fs.Ino, to *fs.Cred) error {
	_, err := s.Client.SetAttr(ctx, root, &fs.SetAttr{Ino: ino, Set: fs.SetUID | fs.SetGID, UID: to.UID, GID: to.GID})
	return err
}

// makeFolder returns a folder that no other user can change. It moves anything else of that name
// aside, or a user could keep all compiled functions from going live.
func (s *Store) makeFolder(ctx context.Context, parent fs.Ino, name string) (fs.Attr, error) {
	a, err := s.Client.Meta().Lookup(ctx, parent, name)
	if err == nil && s.isOurs(&a) {
		return a, nil
	}
	if err == nil {
		aside := &fs.Rename{Parent: parent, Name: name, NewParent: parent, NewName: fmt.Sprint(".foreign-", a.Ino), NoReplace: true}
		_, err = s.Client.Rename(ctx, root, aside)
	}
	if ignoreMissing(err) != nil {
		return a, err
	}

	// The mode also masks what a default ACL would grant.
	if a, err = s.Client.Make(ctx, root, &fs.Create{Parent: parent, Name: name, Mode: fs.ModeDir | 0o755}); err != nil {
		return a, err
	}
	return a, s.chown(ctx, a.Ino, &s.Self)
}

func (s *Store) isOurs(a *fs.Attr) bool {
	return a.IsDir() && (a.UID == 0 || a.UID == s.Self.UID) && a.Mode&0o022 == 0
}

// remove deletes the builds of a function that doomed selects. The newest has the age 0.
func (s *Store) remove(ctx context.Context, function string, doomed func(age int, id string) bool) error {
	dir, err := s.find(ctx, function)
	if err != nil || !s.isOurs(&dir) {
		return ignoreMissing(err)
	}
	list, err := s.buildsIn(ctx, dir.Ino)
	if err != nil {
		return err
	}

	for age, e := range list {
		if !doomed(age, e.Name) {
			continue
		}
		if _, err := s.Client.Unlink(ctx, root, dir.Ino, e.Name, false); ignoreMissing(err) != nil {
			return err
		}
	}
	return nil
}

// Hand moves the builds of a function to its new name.
func (s *Store) Hand(ctx context.Context, from, to string) error {
	folders, builds, err := s.List(ctx, from)
	if err != nil || len(builds) == 0 {
		return err
	}
	for _, name := range [][]string{nil, {from}} {
		if dir, err := s.find(ctx, name...); err != nil || !s.isOurs(&dir) {
			return ignoreMissing(err)
		}
	}

	dir, err := s.makeFolder(ctx, folders[0], to)
	if err != nil {
		return err
	}
	for _, e := range builds {
		op := &fs.Rename{Parent: folders[1], Name: e.Name, NewParent: dir.Ino, NewName: e.Name, NoReplace: true}
		if _, err := s.Client.Rename(ctx, root, op); ignoreMissing(err) != nil && fs.KindOf(err) != fs.KindExists {
			return err
		}
	}
	return nil
}

// Sweep deletes the builds of the functions that no longer exist.
func (s *Store) Sweep(ctx context.Context, exists func(function string) bool) error {
	store, err := s.find(ctx)
	if err != nil || !s.isOurs(&store) {
		return ignoreMissing(err)
	}

	for e, err := range fs.Entries(ctx, s.Client.Meta(), store.Ino, "") {
		if err != nil {
			return ignoreMissing(err)
		}
		if exists(e.Name) || !s.isOurs(&e.Attr) {
			continue
		}
		if err := s.remove(ctx, e.Name, func(int, string) bool { return true }); err != nil {
			return err
		}
		_, err := s.Client.Unlink(ctx, root, store.Ino, e.Name, true)
		if ignoreMissing(err) != nil && fs.KindOf(err) != fs.KindNotEmpty {
			return err
		}
	}
	return nil
}
