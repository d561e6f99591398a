package wrap

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

// This file records the user's paths of the machine that the sandbox hides. A call fails if it
// looks for one, so a path that is recorded in vain costs nothing, unless libraries look for it.

// maxHidden limits the paths that texts name, and likewise those that are found by listing.
const maxHidden = 300

var (
	// pathInText captures an absolute path, also in a URL such as sqlite:////srv/all.db.
	pathInText = regexp.MustCompile(`(?:^|[\s"'\x60=(<>:,\[{-]|:///?)((?:/[\pL\pN_.@+-]+)+)`)

	// dataDirs have only the files of users. Their names are recorded, for paths that are computed.
	dataDirs = []string{"/srv", "/mnt", "/media", "/data"}
	// mixedDirs also have what libraries look for. Only a path below them is recorded, if it is named.
	mixedDirs = []string{"/", "/home", "/root", "/opt", "/var", "/var/cache", "/var/lib", "/var/tmp"}
	// watchedDirs are shown read-only. A folder in them is recorded so that a write to it fails the
	// call, unless programs are loaded from it.
	watchedDirs       = []string{"/usr/local", "/usr/share"}
	isInstallationDir = regexp.MustCompile(`^/usr/\w+$|/(?:s?bin|lib\w*)(?:/|$)`)
	// systemDirs are the sandbox's own, or have nothing of the user's.
	systemDirs = []string{"/dev", "/proc", "/sys", "/tmp", "/etc", "/run", "/var/run", "/var/lock"}
)

// namedOnMachine returns the hidden paths that some texts name. For a file that is yet to be
// made, or whose name is computed, that is its folder.
func (b *builder) namedOnMachine(texts []string) (paths []string) {
	seen := map[string]bool{}
	for _, p := range captured(pathInText, commentLine.ReplaceAllString(strings.Join(texts, "\n"), "")) {
		p = filepath.Clean(p)
		if seen[p] || len(paths) == maxHidden || (!b.isHidden(p) && !withinAny(p, watchedDirs)) {
			continue
		}
		seen[p] = true

		if !exists(p) {
			p = filepath.Dir(p)
		}
		isInstallation := isShown(p) && (!isFolder(p) || isInstallationDir.MatchString(p))
		if exists(p) && !slices.Contains(mixedDirs, p) && !isInstallation {
			addOnce(&paths, p)
		}
	}
	return paths
}

// isHidden reports whether the function lacks a path, and the user has not chosen that.
func (b *builder) isHidden(p string) bool {
	return !isShown(p) && !b.o.sees(p) && !withinAny(p, slices.Concat(systemDirs, b.record.Without, b.shownDirs())) &&
		b.inWakefs(p) == ""
}

// shownDirs returns the local paths that the command has under those names.
func (b *builder) shownDirs() []string {
	dirs := slices.Concat(b.NodePaths, b.mounts, []string{b.roots[0], b.home})
	return slices.DeleteFunc(dirs, func(dir string) bool { return dir == "" || dir == "/" })
}

// leadsOn reports whether the command has something below a directory, which so must exist for it.
func (b *builder) leadsOn(dir string) bool {
	below := slices.Concat(b.shownDirs(), b.record.Without, []string{b.o.In, b.o.Out, b.o.Done, b.o.Failed}, b.o.Read, b.o.Write)
	for _, v := range b.volumes {
		below = append(below, v.Path)
	}
	return slices.ContainsFunc(below, func(p string) bool { return strings.HasPrefix(p, dir+"/") })
}

// listHidden adds the hidden names in a directory to a list.
func (b *builder) listHidden(list *[]string, dir string) {
	// Python lists the folder of an editable install.
	isModuleHere := func(p string) bool { return filepath.Dir(p) == dir && !isEnvironment(p) && isModule(p, 1) }
	if slices.ContainsFunc(b.env.paths, isModuleHere) {
		return
	}

	entries, _ := os.ReadDir(dir) // the command cannot list it in the terminal either
	for _, e := range entries[:min(len(entries), smallFolder)] {
		switch p := filepath.Join(dir, e.Name()); {
		case b.entersWakefs(p):
			b.addVolume(p)
		case len(*list) == maxHidden || e.Name()[0] == '.' || !b.isHidden(p):
		case b.leadsOn(p):
			b.listHidden(list, p)
		default:
			addOnce(list, p)
		}
	}
}

// surveyMachine gives the record the hidden paths that the function's own texts name, and returns
// the others, which are private.
func (b *builder) surveyMachine() (private []string) {
	own := []string{b.allCode()}
	for _, name := range slices.Sorted(maps.Keys(b.Files)) {
		if !isCode(name, b.Files[name]) {
			own = append(own, b.Files[name])
		}
	}
	for _, label := range slices.Sorted(maps.Keys(b.entries)) {
		if e := b.entries[label]; e.Kind == terminal.Copy || e.Kind == terminal.Program {
			own = append(own, e.Data)
		}
	}

	named := b.namedOnMachine(own)
	for _, p := range slices.Concat(named, b.namedOnMachine(mapped(b.linked, headOf))) {
		switch {
		case b.leadsOn(p):
			b.listHidden(&private, p)
		case slices.Contains(named, p):
			addOnce(&b.record.Machine, p)
		default:
			addOnce(&private, p)
		}
	}
	for _, dir := range dataDirs {
		if b.isHidden(dir) {
			b.listHidden(&private, dir)
		}
	}

	for _, p := range slices.Concat(b.record.Machine, private) {
		b.size += len(p) + len("machine \"\"\n")
	}
	return private
}
