package command

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/script"
)

// A program may overlook that a file is missing or that a write has failed, and exit with 0. So the
// view records where the sandbox has made a difference, and the call's log says so.

const (
	// maxMissed limits each list of misses. Programs look for few paths outside their scope.
	maxMissed = 256
	// maxNamed is how many paths one note names.
	maxNamed = 3
)

// misses are what a program has asked for in vain.
type misses struct {
	sought    []string // paths outside its scope that it looked for; they need not exist
	listed    []string // directories of which it was shown only a part
	refused   []string // paths outside its scope that it tried to write
	readOnly  []string // the function's own files that it tried to write
	modules   []string // code that a sender may have chosen, and that it was not shown
	links     []string // symbolic links that it was not allowed to make
	atHome    []string // the labels of what it looked for in ~/.cache
	access    []string // paths whose mode or owner is not the one that it has set
	asRoot    []string // paths to which a trial, which runs as root, has given an owner or group
	anyWrites []string // all that it could not write, also what programs do without
}

func record(list *[]string, p string) {
	if p != "" && len(*list) < maxMissed && !slices.Contains(*list, p) {
		*list = append(*list, p)
	}
}

// maxHidden is how many hidden paths an Exit has.
const maxHidden = 5

// systemDirs are where programs look for optional settings and data. That is not worth reporting.
var systemDirs = []string{"/sys", "/selinux", "/var", "/run", "/system", "/lib32", "/libx32", "/lib64"}

// optionalDirs are such places too, but users also keep their own files there.
var optionalDirs = []string{"/opt", "/root"}

func withinAny(p string, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return script.Within(p, dir) })
}

// noteHidden records that the program has looked for a path outside its scope.
func (v *view) noteHidden(p string) {
	if p == "" || withinAny(p, systemDirs) {
		return
	}
	record(&v.misses.sought, p)
	if !withinAny(p, optionalDirs) && !slices.Contains(v.hidden, p) {
		v.hidden = append(v.hidden[max(0, len(v.hidden)+1-maxHidden):], p) // keep the last ones
	}
}

// noteAbsent records that the program has looked for a name that the Host does not have.
func (v *view) noteAbsent(dir *node, name string) {
	if t := v.typed; t != nil && t.realHome != "" && dir.isLayered() && script.Within(dir.path(), t.HomeDir+"/.cache") {
		record(&v.misses.atHome, t.Label(dir.seenAs(name)))
	}
}

// differences are the paths at which the sandbox has made a difference to a program.
type differences struct {
	misses
	existing, unlisted []string // see withheld
	onMachine          []string // directories of the machine that it has looked for
	inRealHome         []string // those of atHome that the user has
	unnamedDirs        []string
	kept               []string // its new files in the state
	stored             []string // its input, if it has moved that into the state
	extended           []string // files that were left out, and that it is the first to append to
	copies, outlasted  []string // see overlay.Layers
}

// differences is called when the program has ended.
func (v *view) differences() *differences {
	d := &differences{misses: v.misses, unnamedDirs: v.unnamedDirs(), copies: v.layers.Copies, outlasted: v.layers.Outlasted}
	if v.typed != nil {
		d.inRealHome = v.typed.inRealHome(d.atHome)
	}

	for _, n := range v.newFiles {
		p := n.path()
		if v.layers.InState(p) {
			d.kept = append(d.kept, p)
		}
		if p != "" && v.guards.Of(n.fileID()).IsMissing() {
			d.extended = append(d.extended, p)
		}
	}

	for _, n := range v.nodes[1:] {
		if n.inputPath != "" && v.layers.InState(n.path()) {
			record(&d.stored, n.path())
		}
	}

	sought := slices.DeleteFunc(slices.Clone(d.sought), func(p string) bool {
		return v.nodeAt(p) != nil || slices.Contains(d.refused, p) // it has made or replaced that file
	})
	d.existing, d.unlisted = v.withheld(sought)
	d.onMachine = slices.DeleteFunc(sought, func(p string) bool { return slices.Contains(d.existing, p) || !isMachineDir(p) })
	return d
}

// unnamedDirs returns the directories that the program has created outside its scope.
func (v *view) unnamedDirs() (paths []string) {
	for _, n := range v.nodes[1:] {
		if !n.created || !n.attr.Mode.IsDir() || n.path() == "" {
			continue
		}
		if e := n.names[0]; !e.dir.visible && !v.scope.sees(e.dir.path(), e.name) {
			paths = append(paths, n.path())
		}
	}
	return paths
}

// withheld returns the existing ones of the sought paths, and entries that listings have left out.
func (v *view) withheld(sought []string) (existing, unlisted []string) {
	if v.call.Host == nil || len(sought)+len(v.misses.listed) == 0 {
		return nil, nil
	}

	existing, names := v.call.Host.Peek(sought, v.misses.listed, pageSize)
	for _, dir := range v.misses.listed {
		for _, name := range names[dir] {
			p := path.Join(dir, name)
			if v.nodeAt(p) == nil && !slices.Contains(existing, p) {
				unlisted = append(unlisted, p)
			}
		}
	}
	return existing, unlisted
}

// nodeAt returns the node that the kernel knows at a path, or nil.
func (v *view) nodeAt(p string) *node {
	n := v.root()
	for name := range strings.SplitSeq(v.typed.realPath(p)[1:], "/") {
		n = n.children[name]
		if n == nil {
			return nil
		}
	}
	return n
}

// isMachineDir reports whether p is a directory in the machine's root, such as /home. Deeper paths
// are not looked at: the log would tell any user which files the machine has. The listing waits for
// no mount, as a stat could.
func isMachineDir(p string) bool {
	if path.Dir(p) != "/" {
		return false
	}
	entries, _ := os.ReadDir("/") // without them there is no note
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.IsDir() && e.Name() == p[1:] })
}
