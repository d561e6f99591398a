package overlay

import (
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Options describe one run of a program.
type Options struct {
	Host     wake.Host
	Owner    uint32    // the user as whom the function runs
	Terminal *Terminal // nil unless the program is a command line

	// These are as in wake.Cmd.
	State, Results string
	From           []string

	// MakeDir creates a directory among the results.
	MakeDir func(path string) error
}

// Layers are the directories with two layers that one program has. Its methods take the path of a
// directory as Resolve has returned it.
type Layers struct {
	o     Options
	c     *wake.Context
	roots map[string]string   // for the top of each overlay, its upper layer
	dirs  map[string]*layered // those that were entered

	isChecked bool // the state directory is missing, or was found to be private
	journal   Journal
	kept      *terminal.Kept // nil until it is needed

	// Copies are the files of the upper layer that the program got in place of own files, and
	// Outlasted those among them whose own files this version has changed.
	Copies, Outlasted []string
}

// layered is a directory with two layers.
type layered struct {
	lower map[string]*terminal.Entry // an entry without a Kind is one of the function's own files
	own   map[string]bool            // the names for which the program gets the lower layer
	upper string                     // the directory of the Host that has all other names
}

// New returns the layers for a program. It does not use the Host yet.
func New(o Options) *Layers {
	l := &Layers{
		o: o, c: wake.NewContext(o.Host, wake.Invocation{}),
		roots: map[string]string{}, dirs: map[string]*layered{}, journal: Journal{},
	}
	if o.State != "" {
		l.roots[wake.FilesDir] = o.State
	}
	if o.Terminal != nil && o.Terminal.CurrentDir == ResultsDir {
		l.roots[ResultsDir] = o.Results
	}
	if o.Terminal != nil && o.Terminal.HomeDir == HomeDir {
		l.roots[HomeDir] = o.State + HomeDir
	}
	return l
}

// IsRoot reports whether a directory is the top of an overlay.
func (l *Layers) IsRoot(dir string) bool { return l.roots[dir] != "" }

// Enter must be called for each directory that the program finds, before any use of its names.
func (l *Layers) Enter(dir string) error {
	root := "/" + strings.SplitN(dir+"/", "/", 3)[1]
	if !l.IsRoot(root) || l.IsLayered(dir) {
		return nil
	}
	if err := l.checkState(); err != nil {
		return err
	}

	lower, err := l.ListLower(dir)
	if err != nil {
		return err
	}
	d := &layered{lower: lower, own: map[string]bool{}, upper: l.roots[root] + strings.TrimPrefix(dir, root)}
	l.dirs[dir] = d

	maps.DeleteFunc(lower, func(name string, e *terminal.Entry) bool { return l.withholds(dir, name, e) })
	for name := range lower {
		d.own[name] = true
	}
	return nil
}

// IsLayered reports whether a directory has two layers.
func (l *Layers) IsLayered(dir string) bool { return l.dirs[dir] != nil }

// ListLower returns the names that the record and the function's own files have in a directory.
func (l *Layers) ListLower(dir string) (map[string]*terminal.Entry, error) {
	t := l.o.Terminal
	lower := map[string]*terminal.Entry{}
	if t != nil {
		maps.Copy(lower, t.dirs[dir])
	}
	if !script.Within(dir, wake.FilesDir) {
		return lower, nil
	}

	files, err := l.c.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, f := range files {
		if t == nil || !slices.Contains(t.files, path.Join(dir, f.Name())) {
			lower[f.Name()] = &terminal.Entry{}
		}
	}
	return lower, nil
}

// Lookup settles which layer has a name. It returns the entry of the record that the program gets,
// or nil if the Host is to be asked for the path that Resolve returns.
func (l *Layers) Lookup(dir, name string) (*terminal.Entry, error) {
	if dir == "/" && "/"+name != wake.FilesDir && l.IsRoot("/"+name) {
		return &terminal.Entry{Kind: terminal.Folder}, nil
	}
	if err := l.preferUpper(dir, name); err != nil {
		return nil, err
	}

	if e := l.Lower(dir, name); e != nil && e.Kind != "" {
		return e, nil
	}
	return nil, nil
}

// Resolve returns the path of a name in the layer that has it.
func (l *Layers) Resolve(dir, name string) string {
	if l.Lower(dir, name) != nil {
		return path.Join(dir, name)
	}
	return path.Join(l.Upper(dir), name)
}

// Upper returns the directory of the Host that gets a directory's new names. It need not exist.
func (l *Layers) Upper(dir string) string {
	if d := l.dirs[dir]; d != nil {
		return d.upper
	}
	return dir
}

// Lower returns what the lower layer has for a name, if the program still gets that. The entry of
// one of the function's own files has no Kind.
func (l *Layers) Lower(dir, name string) *terminal.Entry {
	if d := l.dirs[dir]; d != nil && d.own[name] {
		return d.lower[name]
	}
	return nil
}

// LowerNames returns the names for which Lower has an entry.
func (l *Layers) LowerNames(dir string) []string {
	if d := l.dirs[dir]; d != nil {
		return slices.Collect(maps.Keys(d.own))
	}
	return nil
}

// original is like Lower, also for a name that the program has changed.
func (l *Layers) original(dir, name string) *terminal.Entry {
	if d := l.dirs[dir]; d != nil {
		return d.lower[name]
	}
	return nil
}
