package command

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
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
	sought   []string // paths outside its scope that it looked for; they need not exist
	listed   []string // directories of which it was shown only a part
	refused  []string // paths outside its scope that it tried to write
	readOnly []string // the function's own files that it tried to write
	atHome   []string // the labels of what it looked for in ~/.cache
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
	return slices.ContainsFunc(dirs, func(dir string) bool { return within(p, dir) })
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
	if t := v.typed; t != nil && t.realHome != "" && dir.overlay != nil && within(dir.path(), t.home+"/.cache") {
		record(&v.misses.atHome, t.label(dir.seenAs(name)))
	}
}

// refuse records that the program may not write at a path outside its scope.
func (v *view) refuse(p string) error {
	if path.Dir(p) == aboveDir && v.typed.shownCurrent() != "" {
		return v.refuseAbove(path.Base(p))
	}
	v.noteHidden(p)
	if withinAny(p, systemDirs) {
		return fs.ErrPermission
	}
	if v.typed != nil && v.typed.recordFile != "" { // many scripts would go on
		return v.abort(wake.Permanent(fmt.Errorf("it writes %q, which is outside its folders; if that is a path in wakefs, "+
			"%s --write FOLDER", p, repeatNew)))
	}
	record(&v.misses.refused, p)
	return fs.ErrPermission
}

// noteReadOnly records a change to one of the function's own files that has failed with err, which
// it returns.
func (v *view) noteReadOnly(p string, err error) error {
	if errors.Is(err, wake.ErrReadOnly) && within(p, wake.FilesDir) {
		record(&v.misses.readOnly, p)
	}
	return err
}

// peeker is an optional interface of a wake.Host.
type peeker interface {
	// Peek returns those of the paths that exist, and up to limit names in each of the directories.
	// The call does not depend on the answer.
	Peek(paths, dirs []string, limit int) (existing []string, names map[string][]string)
}

// repeatNew begins the advice for a command line.
const repeatNew = "repeat `wakefs function new` with"

// notes explains the misses that have made a difference. Each note follows the program's name.
func (v *view) notes(hasSucceeded bool) (notes []string) {
	add := func(paths []string, format string) {
		if len(paths) > 0 {
			notes = append(notes, fmt.Sprintf(format, someOf(paths, len(paths))))
		}
	}

	m := &v.misses
	var extended []string
	for _, n := range v.state.extended {
		if n.guard != nil && n.path() != "" {
			extended = append(extended, n.path())
		}
	}
	sought := slices.DeleteFunc(slices.Clone(m.sought), func(p string) bool {
		return v.nodeAt(p) != nil || slices.Contains(m.refused, p) // it has made or replaced that file
	})
	existing, unlisted := v.withheld(sought)
	onMachine := slices.DeleteFunc(sought, func(p string) bool { return slices.Contains(existing, p) || !isMachineDir(p) })

	toRead, toWrite := "add the path to Cmd.Paths", "name the path or its folder in an argument or in Cmd.Paths"
	toList, toKeep := "add the folder to Cmd.Paths", toRead
	if v.typed != nil {
		toRead, toWrite = repeatNew+" --read FOLDER", repeatNew+" --write FOLDER"
		toList, toKeep = toRead, toWrite
		add(v.typed.inRealHome(m.atHome), "looked for %s, which your home folder has; if it needs that, "+repeatNew+" --with PATH")
		add(v.origins.hidden, "was not shown the code %s, which a sender may have chosen; "+
			"if only the command itself writes that, "+repeatNew+" --without NAME")
	}

	add(existing, "looked for %s, which exists but was hidden from it; if it needs that, "+toRead)
	add(unlisted, "listed a folder and was not shown %s; if it needs that, "+toList)
	add(onMachine, "looked in %s, but sees only the system's folders of the machine; "+
		"if it needs more, "+pathAdvice("PATH", v.typed != nil))
	add(m.refused, "was not allowed to write %s; "+toWrite)
	add(m.readOnly, "could not change %s, because the function's own files are read-only; "+
		"with Cmd.State it can write there, but not remove what //wake:files declares")
	if hasSucceeded {
		add(v.keptInState(), "wrote beside its script or into its home folder; that is kept for its next run, as %s")
		add(extended, "has begun %s anew by appending; if it needs what the terminal has under that name, copy that in front")
	}
	add(v.unnamedDirs(), "created %s, which the next call will not see; if it needs that, "+toKeep)
	if v.typed == nil { // for a command line that is as in the terminal
		add(v.state.copies, "got %s in place of the function's own file, which it once changed; "+
			"remove that copy to go back")
	}
	add(v.state.outdated, "got this version's file in place of the one that it once changed, which is kept as %s")
	return notes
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
	host, ok := v.call.Host.(peeker)
	if !ok || len(sought)+len(v.misses.listed) == 0 {
		return nil, nil
	}

	existing, names := host.Peek(sought, v.misses.listed, pageSize)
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
	for name := range strings.SplitSeq(p[1:], "/") {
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

// someOf names the first few of a number of paths.
func someOf(paths []string, total int) string {
	var quoted []string
	for _, p := range paths[:min(len(paths), maxNamed)] {
		quoted = append(quoted, strconv.Quote(p))
	}

	text := strings.Join(quoted, ", ")
	if total > len(quoted) {
		text += fmt.Sprintf(" and %d more", total-len(quoted))
	}
	return text
}
