package command

import (
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
	"github.com/wakefs/wakefs/triggers/command/overlay"
	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Scripts take paths apart, so a command line has its folders under the terminal's paths. A place
// is a directory that really lies there, also for realpath(3): a mount point, the current folder
// or the home folder. Its other path is then a symbolic link, since the kernel would cache two
// ways to one directory apart. Whatever cannot be a place is itself a link; see viewaliases.go.

// A layout says where a command line finds its folders.
type layout struct {
	volumes  []alias // see wake.Volume
	places   []alias
	tmpLinks []alias // those in the sandbox's own /tmp, which the init process makes
	// sharedDir is the folder of wakefs that is the current folder, or "". The own files that came
	// from there hide their namesakes, so the code is that of the function's version.
	sharedDir string
}

// arrange settles the layout.
func (t *typed) arrange(spec *Spec, policy *Policy) {
	var wanted []alias
	for _, v := range spec.Terminal.Volumes {
		if v.Path != "" && v.Path != "/" && v.Folder != "" {
			t.volumes = append(t.volumes, alias{v.Path, v.Folder})
		}
		if v.Direct && v.Folder != "" {
			wanted = append(wanted, alias{v.Path, v.Folder})
		}
	}

	var own []alias
	current, isShared := t.inWakefs(t.CurrentPath)
	if t.InPlace && t.CurrentDir == wake.FilesDir && !isShared {
		own = append(own, alias{t.CurrentPath, t.CurrentDir})
	}
	if isShared && t.CurrentDir == wake.FilesDir && withinAny(current, spec.Paths) {
		t.sharedDir = current
	}
	if _, isShared := t.inWakefs(t.HomePath); t.InPlace && t.HomeDir == overlay.HomeDir && !isShared {
		own = append(own, alias{t.HomePath, t.HomeDir})
	}

	top := func(p string) string { return strings.SplitN(p+"//", "/", 3)[1] }
	for _, a := range slices.Concat(wanted, own) {
		hidesFolder := slices.ContainsFunc(spec.Paths, func(folder string) bool { return top(folder) == top(a.path) })
		if top(a.path) != "" && !hidesFolder && !sandboxinit.InOwnDir(a.path) && !policy.shows(a.path) {
			t.places = append(t.places, a)
		}
	}

	// The record has the links below those of the two folders.
	candidates := slices.DeleteFunc(slices.Concat(t.volumes, own), func(a alias) bool {
		meetsBind := slices.ContainsFunc(policy.paths, func(at string) bool { return script.Within(at, a.path) })
		return !strings.HasPrefix(a.path, "/tmp/") || meetsBind || policy.shows(a.path)
	})
	t.tmpLinks = slices.DeleteFunc(slices.Clone(candidates), func(a alias) bool {
		_, isBelowAnother := translate(path.Dir(a.path), candidates)
		return isBelowAnother
	})
	t.hasProgram = func(name string) bool { return policy.isInPath(name, spec.Env) }
}

// translate returns the path to which the innermost of some aliases leads p.
func translate(p string, aliases []alias) (target string, ok bool) {
	longest := 0
	for _, a := range aliases {
		if len(a.path) > longest && script.Within(p, a.path) {
			target, longest = path.Join(a.target, p[len(a.path):]), len(a.path)
		}
	}
	return target, longest > 0
}

// inWakefs returns the path in wakefs for one that leads through a volume. t may be nil.
func (t *typed) inWakefs(p string) (string, bool) {
	if t == nil {
		return "", false
	}
	return translate(p, t.volumes)
}

// realPath returns the path without symbolic links at which the program has p. t may be nil.
func (t *typed) realPath(p string) string {
	if t == nil {
		return p
	}

	var back []alias
	isSpecial := withinAny(p, []string{wake.WorkDir, wake.FilesDir, overlay.HomeDir})
	for _, a := range t.places {
		if a.target != "/" || !isSpecial {
			back = append(back, alias{a.target, a.path})
		}
	}
	if at, ok := translate(p, back); ok {
		return at
	}
	return p
}

// spelled returns the path that the program is told for one of its two folders.
func (t *typed) spelled(dir string) string {
	if i := slices.IndexFunc(t.tmpLinks, func(a alias) bool { return a.target == dir }); i >= 0 {
		return t.tmpLinks[i].path
	}
	return t.realPath(dir)
}

func leadsToAny(dir string, aliases []alias) bool {
	return slices.ContainsFunc(aliases, func(a alias) bool { return strings.HasPrefix(a.path, dir+"/") })
}

// route returns the path without symbolic links by which the program has reached a name.
func (n *node) route(name string) string { return "/" + path.Join(n.routeTo(name)...) }

// findPlace returns a node for a name that is a place, or the way or the link to one, or else nil.
func (v *view) findPlace(dir *node, name string) (*node, error) {
	t := v.typed
	if t == nil || len(t.places) == 0 || dir.path() == "" {
		return nil, nil
	}

	at := dir.route(name)
	switch {
	case slices.ContainsFunc(t.places, func(a alias) bool { return a.path == at }):
		n := v.add(dir, name, v.emptyDir())
		v.settlePlace(n, at)
		return n, v.enter(n)
	case leadsToAny(at, t.places) && at == dir.below(name):
		return v.addWay(dir, name), nil
	case (at == wake.FilesDir || at == overlay.HomeDir) && t.realPath(at) != at:
		return v.addLink(dir, name, t.realPath(at)), nil
	}
	return nil, nil
}

// settlePlace makes a new directory stand for its folder, if it is a place.
func (v *view) settlePlace(n *node, at string) {
	i := slices.IndexFunc(v.typed.places, func(a alias) bool { return a.path == at })
	if i < 0 {
		return
	}

	n.standsFor = v.typed.places[i].target
	isOwn := v.layers.IsRoot(n.standsFor)
	n.visible = isOwn || v.scope.all || withinAny(n.standsFor, slices.Collect(maps.Keys(v.scope.named)))
	n.missing = !isOwn // a trial lacks it at first
	v.usedMount = v.usedMount || !isOwn
}

// linkToPlace returns a link for a name in the scope that the program has elsewhere, or else nil.
func (v *view) linkToPlace(dir *node, name string) *node {
	p := dir.below(name)
	at := v.typed.realPath(p)
	if at == p || dir.isLayered() || at == dir.route(name) {
		return nil
	}

	if p == dir.route(name) || slices.Contains(v.typed.places, alias{at, p}) {
		return v.addLink(dir, name, at)
	}
	return nil
}

// ownFilesIn returns where the function has its own files for a directory of sharedDir, or "".
func (v *view) ownFilesIn(dir *node) string {
	if v.typed == nil || v.typed.sharedDir == "" {
		return ""
	}
	own, _ := translate(dir.path(), []alias{{v.typed.sharedDir, wake.FilesDir}})
	if top, _, _ := strings.Cut(strings.TrimPrefix(own, wake.FilesDir+"/"), "/"); top != "" && !slices.Contains(v.typed.Pinned, top) {
		return ""
	}
	return own
}

// findOwn returns the node of what has come along for a name in sharedDir, or nil.
func (v *view) findOwn(dir *node, name string) (*node, error) {
	own := v.ownFilesIn(dir)
	if own == "" || (own == wake.FilesDir && !slices.Contains(v.typed.Pinned, name)) {
		return nil, nil
	}
	lower, err := v.layers.ListLower(own)
	if err != nil || lower[name] == nil {
		return nil, err
	}

	at := path.Join(own, name)
	if a, err := v.call.Host.Stat(at, false); err == nil && a.Mode.IsRegular() {
		n := v.add(dir, name, a)
		n.standsFor, n.visible = at, true
		return n, nil
	}
	if _, err := v.call.Host.Stat(dir.below(name), false); !errors.Is(err, fs.ErrNotExist) && lower[name].Data == "" {
		return nil, nil
	}
	return v.addLink(dir, name, at), nil
}

// guardOfShared returns a guard if a name in sharedDir is code that an interpreter would load
// unasked, and that has not come along. Only Python looks into a folder without its script.
func (v *view) guardOfShared(dir *node, name string) *overlay.Guard {
	searched := dir
	if strings.HasPrefix(name, "__init__.") && v.ownFilesIn(dir) == "" && len(dir.names) > 0 {
		searched = dir.names[0].dir
	}
	if v.ownFilesIn(searched) == "" || !overlay.IsModule(name) {
		return nil
	}

	label := terminal.Current + strings.TrimPrefix(dir.below(name)[len(v.typed.sharedDir):], "/")
	isLoaded := len(v.typed.Pinned) > 0 || slices.Contains([]string{".py", ".pyc", ".so"}, path.Ext(name))
	if !isLoaded || v.typed.Owns(label) {
		return nil
	}
	return &overlay.Guard{Refusal: overlay.Refusal{Cause: overlay.Sent, Label: label, Path: dir.below(name)}}
}
