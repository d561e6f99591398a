package triggers

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/host"
)

// Dir is the folder whose scripts are live. A subfolder is a namespace: Dir/billing/monthly.go is
// the function billing.monthly. A folder that contains a script of its own name is one function of
// several files, such as Dir/billing/monthly/*.go if one of them is monthly.go.
const Dir = fs.ScriptDir

// maxDepth bounds the nesting of namespaces.
const maxDepth = 8

// IsScript reports whether a file with this name is the source of a function.
func IsScript(name string) bool {
	base, ok := strings.CutSuffix(name, ".go")
	return ok && base != "" && name[0] != '.' && !strings.HasSuffix(base, "_test")
}

// isNamespace reports whether a folder with this name is searched for scripts.
func isNamespace(name string) bool { return name[0] != '.' && name != "testdata" }

// IsMain reports whether the script at p makes its folder a function of several files.
func IsMain(p string) bool {
	return path.Dir(p) != Dir && path.Base(p) == path.Base(path.Dir(p))+".go"
}

// A file is one source file of a function, or a folder above it.
type file struct {
	path string
	attr fs.Attr
	way  []file // of a source file: the folders that lead to it, outermost first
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
	dirs       map[fs.Ino]bool    // Dir and the folders in it
	files      map[fs.Ino]bool    // the source files, and the folders on the way to Dir
}

// fingerprint returns a string that changes whenever a script or the set of folders does.
func (l *listing) fingerprint() string {
	var all []string
	for _, f := range l.scripts {
		all = append(all, f.fingerprint())
	}
	for _, f := range l.duplicates {
		all = append(all, f.fingerprint())
	}
	slices.Sort(all)
	return fmt.Sprint(slices.Sorted(maps.Keys(l.dirs)), all)
}

// list lists Dir recursively.
func (d *Deployer) list(ctx context.Context) (*listing, error) {
	l := &listing{
		scripts: make(map[string]sources), duplicates: make(map[string]sources), dirs: make(map[fs.Ino]bool),
		files: make(map[fs.Ino]bool),
	}
	way, err := d.wayToDir(ctx)
	if err != nil {
		return l, ignoreGone(err)
	}
	for i := range way {
		l.files[way[i].attr.Ino] = true
	}
	return l, d.listFolder(ctx, l, way, "")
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

// listFolder adds the scripts of the last folder of way. Their functions' names begin with prefix.
func (d *Deployer) listFolder(ctx context.Context, l *listing, way []file, prefix string) error {
	dir, at := way[len(way)-1].attr.Ino, way[len(way)-1].path
	l.dirs[dir] = true
	var scripts, folders []file
	for after := ""; ; {
		page, err := d.c.Meta().ReadDir(ctx, dir, after, 256)
		if err != nil {
			return err
		}
		for i := range page {
			e := &page[i]
			after = e.Name
			switch f := (file{at + "/" + e.Name, e.Attr, way}); {
			case e.Attr.IsDir() && isNamespace(e.Name) && strings.Count(at, "/") <= maxDepth:
				folders = append(folders, f)
			case e.Attr.IsRegular() && IsScript(e.Name):
				scripts = append(scripts, f)
			}
		}
		if len(page) < 256 {
			break
		}
	}
	main := -1
	for i, f := range scripts {
		l.files[f.attr.Ino] = true
		if IsMain(f.path) {
			main = i
		}
	}
	if main >= 0 {
		scripts[0], scripts[main] = scripts[main], scripts[0]
		l.add(strings.TrimSuffix(prefix, "."), scripts)
	} else {
		for i, f := range scripts {
			l.add(prefix+strings.TrimSuffix(path.Base(f.path), ".go"), scripts[i:i+1:i+1])
		}
	}
	for _, f := range folders {
		err := d.listFolder(ctx, l, append(slices.Clip(way), f), prefix+path.Base(f.path)+".")
		if err != nil && fs.KindOf(err) != fs.KindNotFound { // a folder may be removed concurrently
			return err
		}
	}
	return nil
}

func (l *listing) add(name string, f sources) {
	if _, ok := l.scripts[name]; ok {
		l.duplicates[name] = f
		return
	}
	l.scripts[name] = f
}
