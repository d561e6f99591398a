package deploy

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/layout"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
)

// Dir is the folder whose scripts are live. A subfolder is a namespace: Dir/billing/monthly.go is
// the function billing.monthly. A folder that contains a script of its own name is one function of
// several files, such as Dir/billing/monthly/*.go if one of them is monthly.go.
const Dir = fs.ScriptDir

// IsScript reports whether a file with this name is the source of a function.
func IsScript(name string) bool { return layout.IsScript(name) }

// IsMain reports whether the script at p makes its folder a function of several files.
func IsMain(p string) bool {
	return path.Dir(p) != Dir && path.Base(p) == path.Base(path.Dir(p))+".go"
}

// A file is one file of a function, or a folder above it.
type file struct {
	path string
	attr fs.Attr
	way  []file // the folders that lead to it, outermost first
}

// sources are the files of a function, beginning with the one that has the directives.
type sources []file

// fingerprint returns a string that changes whenever one of the files does.
func (f sources) fingerprint() string {
	var b strings.Builder
	for i := range f {
		a := &f[i].attr
		fmt.Fprintf(&b, "%s %d %d %d %d\n", f[i].path, a.Ino, a.DataVersion, a.UID, a.GID)
	}
	return b.String()
}

// folders yields the folders that lead to the files, outermost first. Some come more than once.
func (f sources) folders(yield func(*file) bool) {
	for i := range f {
		shared := 0
		if i > 0 {
			shared = len(f[0].way)
		}
		for k := shared; k < len(f[i].way); k++ {
			if !yield(&f[i].way[k]) {
				return
			}
		}
	}
}

// mtime returns the latest modification time of the files, in ns since the Unix epoch.
func (f sources) mtime() int64 {
	last := f[0].attr.Mtime
	for i := range f {
		last = max(last, f[i].attr.Mtime)
	}
	return last
}

// ctime is like mtime, for any change of the files.
func (f sources) ctime() int64 {
	last := f[0].attr.Ctime
	for i := range f {
		last = max(last, f[i].attr.Ctime)
	}
	return last
}

// saved returns when the files were put in place. That is their mtime if they were written there,
// since a chmod may follow the first arrivals. A copy or a move may have kept an earlier one.
func (f sources) saved() int64 {
	written, changed := f.mtime(), f.ctime()
	if written <= changed && changed-written < int64(time.Second) {
		return written
	}
	return changed
}

// listing is the content of Dir.
type listing struct {
	scripts    map[string]sources // by trigger name
	duplicates map[string]sources // scripts whose name is already taken in scripts
	tree       *scriptTree
	functions  map[string]layout.Function // by the path of the script
	files      map[fs.Ino]bool            // the source files, and the folders on the way to Dir
	// kept has the functions that stay registered although their script has another name now.
	kept map[string]bool
	// reserved has those of scripts whose name is kept for another user's missing function.
	reserved map[string]sources
	// halves has the saves that are not complete.
	halves map[string]halfCopy
}

func newListing(tree *scriptTree) *listing {
	return &listing{
		scripts: make(map[string]sources), duplicates: make(map[string]sources), tree: tree,
		functions: make(map[string]layout.Function), files: make(map[fs.Ino]bool), kept: make(map[string]bool),
		reserved: make(map[string]sources), halves: make(map[string]halfCopy),
	}
}

// fingerprint returns a string that changes whenever a script, or the set of folders and files
// that were consulted, does.
func (l *listing) fingerprint() string {
	var all []string
	for _, f := range l.scripts {
		all = append(all, f.fingerprint())
	}
	for _, f := range l.duplicates {
		all = append(all, f.fingerprint())
	}
	slices.Sort(all)
	return fmt.Sprint(slices.Sorted(maps.Keys(l.tree.used)), all)
}

// changed returns the latest time at which a function's files can have changed. Removing one of
// several shows only in the time of its folder.
func (l *listing) changed(f sources) int64 {
	last := f.ctime()
	if !l.functions[f[0].path].Several {
		return last
	}
	for _, folder := range l.tree.files {
		if folder.attr.IsDir() && script.Within(folder.path, path.Dir(f[0].path)) {
			last = max(last, folder.attr.Ctime)
		}
	}
	return last
}

// list lists Dir recursively.
func (d *Deployer) list(ctx context.Context) (*listing, error) {
	way, err := d.wayToDir(ctx)
	if err != nil {
		return newListing(new(scriptTree)), registry.IgnoreGone(err)
	}
	l := newListing(newScriptTree(ctx, d.c, way))
	for i := range way {
		l.files[way[i].attr.Ino] = true
	}
	found, err := d.finder.Find(l.tree)
	for _, fn := range found {
		var f sources
		for _, p := range fn.Paths {
			f = append(f, *l.tree.files[p])
			l.files[l.tree.files[p].attr.Ino] = true
		}
		l.functions[f[0].path] = fn
		l.add(fn.Name, f)
	}
	return l, err
}

// wayToDir returns what decides which folder Dir is, ending with that folder. If Dir is a symbolic
// link, that includes the links and folders on the way to its target.
func (d *Deployer) wayToDir(ctx context.Context) (way []file, err error) {
	paths := host.Resolver{Client: d.c, OnLink: func(name string, link *fs.Attr) {
		way = append(way, file{path: "the link " + name, attr: *link})
	}}
	folders, err := paths.Trail(ctx, Dir, true)
	if err != nil {
		return nil, err
	}
	for i := 1; i < len(folders)-1; i++ {
		way = append(way, file{path: "a folder above the target of " + Dir, attr: folders[i]})
	}
	return append(way, file{path: Dir, attr: folders.End()}), nil
}

func (l *listing) add(name string, f sources) {
	if _, ok := l.scripts[name]; ok {
		l.duplicates[name] = f
		return
	}
	l.scripts[name] = f
}

// saveOf describes a function's files as they are listed.
func (l *listing) saveOf(f sources) []fs.Pre {
	var state []fs.Pre
	named := func(x *file) {
		state = append(state, fs.Pre{
			Kind: fs.PreEntry, Ino: x.way[len(x.way)-1].attr.Ino, Name: path.Base(x.path), Child: x.attr.Ino,
		})
	}

	main := &f[0]
	for i := range main.way {
		if strings.HasPrefix(main.way[i].path, Dir+"/") {
			named(&main.way[i])
		}
	}
	for i := range f {
		named(&f[i])
		state = append(state, fs.Pre{Kind: fs.PreData, Ino: f[i].attr.Ino, Version: f[i].attr.DataVersion})
	}

	// A save may also add a file.
	dir := &main.way[len(main.way)-1].attr
	params := script.ParamsFile(strings.TrimSuffix(main.path, ".go"))
	if l.functions[main.path].Several {
		state = append(state, fs.Pre{Kind: fs.PreVersion, Ino: dir.Ino, Version: dir.Version})
	} else if l.tree.files[strings.TrimPrefix(params, Dir+"/")] == nil {
		state = append(state, fs.Pre{Kind: fs.PreEntry, Ino: dir.Ino, Name: path.Base(params)})
	}
	return state
}
