package host

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/run/internal/rebase"
	"github.com/wakefs/wakefs/triggers/wake"
)

// maxLinks bounds the symbolic links followed for one path, as Linux does.
const maxLinks = 40

// A Resolver resolves paths for code that acts as one user in folders that other users can write.
// It follows a symbolic link only if the link belongs to root, to that user, or to the owner of its
// target, so no user can direct it to another user's files. If the target is missing, the last
// folder on the way to it counts as the target. It follows no fs.ScopedLink.
type Resolver struct {
	Client *client.Client
	UID    uint32 // of the user
	// OnLink, if set, replaces the rule: it is called for every link, and all are followed.
	OnLink func(name string, link *fs.Attr)

	// refused explains the last link that was not followed; nil if all were.
	refused error
	// reads, if set, records what the lookups find. missed is the last path that was not found.
	reads  *rebase.Reads
	missed *rebase.Gap
	fence  *fence
	// ownFiles is set if wake.FilesDir holds the function's files, which have no inodes.
	ownFiles bool
	cache    *cache // that of Client, or nil
	// renamed, if set, returns the path that is resolved in place of another.
	renamed func(path string) string
}

// FollowRenames lets the call find a file by its former path. present returns the path that the
// file has now, or its argument.
func (h *Host) FollowRenames(present func(path string) string) { h.paths.renamed = present }

func (r *Resolver) present(path string) string {
	if r.renamed == nil {
		return path
	}
	return r.renamed(path)
}

// A Trail is the inodes from the root to a file, without symbolic links.
type Trail []fs.Attr

// End returns the file at which the trail ends.
func (t Trail) End() fs.Attr { return t[len(t)-1] }

// Resolve is client.Client.Resolve with the rule for links. KindAccess for a link that breaks it.
func (r *Resolver) Resolve(ctx context.Context, path string, follow bool) (fs.Attr, error) {
	return r.resolveFor(ctx, look, path, follow)
}

// resolveFor is Resolve for an operation that the fence must admit.
func (r *Resolver) resolveFor(ctx context.Context, what access, path string, follow bool) (fs.Attr, error) {
	trail, err := r.trailFor(ctx, what, path, follow)
	if err != nil {
		return fs.Attr{}, err
	}
	return trail.End(), nil
}

// trailFor is resolveFor, with the directories above the file.
func (r *Resolver) trailFor(ctx context.Context, what access, path string, follow bool) (Trail, error) {
	w, err := r.walk(ctx, path, follow)
	if err == nil {
		err = r.fence.admit(w.real, what)
	}
	if err != nil {
		return nil, err
	}
	return w.at, nil
}

// Parent is client.Client.Parent with the rule for links.
func (r *Resolver) Parent(ctx context.Context, path string) (dir fs.Attr, base string, err error) {
	return r.parentFor(ctx, look, path)
}

// parentFor is Parent for an operation on the last name of the path that the fence must admit.
func (r *Resolver) parentFor(ctx context.Context, what access, path string) (dir fs.Attr, base string, err error) {
	path = r.present(strings.TrimRight(path, "/"))
	i := strings.LastIndexByte(path, '/')
	if i < 0 {
		return dir, "", fs.E("resolve", fs.KindInvalid, path, nil)
	}
	base = path[i+1:]
	w, err := r.walk(ctx, path[:i+1], true)
	if err != nil {
		return dir, base, err
	}
	dir = w.at.End()
	if !dir.IsDir() {
		return dir, base, fs.E("resolve", fs.KindNotDir, path[:i], nil)
	}
	_, err = w.admit(base, "", what)
	return dir, base, err
}

// Trail resolves an absolute path. With KindNotFound the trail ends at the last folder that exists.
func (r *Resolver) Trail(ctx context.Context, path string, follow bool) (Trail, error) {
	w, err := r.walk(ctx, path, follow)
	if w == nil {
		return nil, err
	}
	return w.at, err
}

// walk resolves an absolute path. Unless the walk could not begin, it is returned with the error.
func (r *Resolver) walk(ctx context.Context, path string, follow bool) (*walk, error) {
	path = r.present(path)
	w, err := r.begin(ctx, path)
	if err != nil {
		return nil, err
	}
	return w, w.along(ctx, path, follow)
}

// begin returns a walk that stands at the root.
func (r *Resolver) begin(ctx context.Context, path string) (*walk, error) {
	if !strings.HasPrefix(path, "/") {
		return nil, fs.Errorf("resolve", fs.KindInvalid, path, "the path is not absolute")
	}
	root, err := r.root(ctx, path)
	if err != nil {
		return nil, err
	}
	return &walk{Resolver: r, path: path, at: append(make(Trail, 0, 8), root), real: "/"}, nil
}

func (r *Resolver) root(ctx context.Context, path string) (fs.Attr, error) {
	if r.cache != nil {
		return r.cache.root(ctx, func() []string { return r.sureNames(path) })
	}
	return r.Client.GetAttr(ctx, fs.RootIno)
}

// sureNames returns the names that a walk looks up, unless one is missing or no directory. It
// returns none for an unusual path. A lookup becomes a precondition, so that one which the fence
// forbids would let the function learn of changes outside.
func (r *Resolver) sureNames(p string) []string {
	p = strings.TrimSuffix(p, "/")
	if p != path.Clean(p) || p == "/" {
		return nil
	}
	if r.fence != nil && new(*r.fence).admit(p, look) != nil { // the copy takes the refusal
		return nil
	}
	return strings.Split(p[1:], "/")
}

// walk is the state of one path's resolution.
type walk struct {
	*Resolver
	path  string // for errors
	at    Trail
	links int
	// real is the path of the trail's end, and missing that of the name that was not found. They
	// are kept only for a fence or for OnLink.
	real, missing string
}

// admit checks an access to a name at the end of the trail, and returns its path for walk.real.
// rest is what follows the name.
func (w *walk) admit(name, rest string, what access) (string, error) {
	if w.ownFiles && len(w.at) == 1 && name == wake.FilesDir[1:] {
		return "", fs.E("resolve", fs.KindReadOnly, w.path, nil)
	}
	if w.fence == nil && w.OnLink == nil {
		return "/", nil
	}
	p := path.Join(w.real, name)
	err := w.fence.admit(p, what)
	if err != nil && rest != "" && !slices.Contains(strings.Split(rest, "/"), "..") {
		_ = w.fence.admit(path.Join(p, rest), what) // it fails too, and explains the whole path
	}
	return p, err
}

// along moves the walk along a path that starts at the end of its trail.
func (w *walk) along(ctx context.Context, rest string, follow bool) error {
	for rest != "" {
		var name string
		name, rest, _ = strings.Cut(rest, "/")
		if name == "" || name == "." {
			continue
		}
		dir := w.at.End()
		if !dir.IsDir() {
			return fs.E("resolve", fs.KindNotDir, w.path, nil)
		}
		if name == ".." {
			w.at = w.at[:max(1, len(w.at)-1)]
			w.real = path.Dir(w.real)
			continue
		}
		real, err := w.admit(name, rest, look)
		if err != nil {
			return err
		}
		next, err := w.Client.Lookup(ctx, dir.Ino, name)
		if fs.KindOf(err) == fs.KindNotFound {
			w.missing = real
			w.missed = w.reads.Missed(dir.Ino, name, rest)
			if w.links > 0 { // rest may be only that of a link's target
				w.missed.Keep()
			}
		}
		if err != nil {
			return fs.E("resolve", fs.KindOf(err), w.path, nil)
		}
		w.reads.Saw(&next)
		endsAtLink := !follow && strings.Trim(rest, "/") == ""
		if next.Mode&fs.ModeType != fs.ModeSymlink || endsAtLink {
			w.at, w.real = append(w.at, next), real
		} else if err := w.through(ctx, name, &next); err != nil {
			return err
		}
	}
	return nil
}

// through moves the walk to the target of a symbolic link.
func (w *walk) through(ctx context.Context, name string, link *fs.Attr) error {
	w.links++
	if w.links > maxLinks {
		return fs.E("resolve", fs.KindLoop, w.path, nil)
	}
	target, err := w.Client.Meta().Readlink(ctx, link.Ino)
	if err != nil {
		return err
	}
	foreign := link.UID != 0 && link.UID != w.UID
	if w.OnLink != nil {
		w.OnLink(name, link)
		foreign = false
	}
	if link.Rdev == fs.ScopedLink && w.OnLink == nil {
		w.refused = fs.Errorf("resolve", fs.KindAccess, w.path, "the symbolic link %q is not followed: "+
			"a machine with a token for one folder has made or moved it; remove it, or make it again on another mount", name)
		return w.refused
	}
	if foreign && backtracks(target) {
		return w.refuse(name, link, `its target has ".." after a name`)
	}
	if strings.HasPrefix(target, "/") {
		w.at, w.real = w.at[:1], "/"
	}
	err = w.along(ctx, target, true)
	// These errors would tell the link's owner what exists in other users' folders.
	revealing := []fs.Kind{fs.KindNotFound, fs.KindNotDir, fs.KindLoop}
	reveals := err == nil || slices.Contains(revealing, fs.KindOf(err))
	if foreign && w.at.End().UID != link.UID && reveals {
		return w.refuse(name, link, "its target does not")
	}
	return err
}

// danglingTarget returns the target of the symbolic link at a path, if the rule lets it be followed
// and it leads to nothing. The link may have been made since the path was last resolved.
func (r *Resolver) danglingTarget(ctx context.Context, p string) (string, error) {
	w, err := r.walk(ctx, p, false)
	if err != nil {
		return "", err
	}
	link := w.at.End()
	if link.Mode&fs.ModeType != fs.ModeSymlink {
		return "", fs.E("open", fs.KindExists, p, nil)
	}

	w.at, w.real = w.at[:len(w.at)-1], path.Dir(w.real)
	switch err := w.through(ctx, path.Base(p), &link); {
	case err == nil:
		return "", fs.E("open", fs.KindExists, p, nil)
	case fs.KindOf(err) != fs.KindNotFound:
		return "", err
	}
	return r.Client.Meta().Readlink(ctx, link.Ino)
}

func (w *walk) refuse(name string, link *fs.Attr, why string) error {
	w.refused = fs.Errorf("resolve", fs.KindAccess, w.path,
		"the symbolic link %q is not followed: it belongs to user %d, and %s; "+
			"remove it, or give it to the owner of the script (chown -h)", name, link.UID, why)
	return w.refused
}

// backtracks reports whether a link's target enters a folder and leaves it again. Following it
// would reveal whether that folder exists, wherever the link ends.
func backtracks(target string) bool {
	entered := false
	for name := range strings.SplitSeq(target, "/") {
		if name == ".." && entered {
			return true
		}
		entered = entered || name != "" && name != "." && name != ".."
	}
	return false
}
