package terminal

import (
	"path"
	"strings"
)

// Kept is a set of the globs in Record.Keep and Record.Listed. A glob has one of three forms:
//
//   - job.log is that name in any folder, and what programs make of it, such as job.log.1.
//   - *.log is each file with that ending that is not hidden.
//   - ~/.tool/* is all below that folder.
type Kept struct{ globs, inCode map[string]bool }

// NewKept returns the set of the globs from a command's code, and of those that its data list.
func NewKept(inCode []string, listed ...string) *Kept {
	k := &Kept{globs: map[string]bool{}, inCode: map[string]bool{}}
	for _, glob := range inCode {
		k.globs[glob], k.inCode[glob] = true, true
	}
	for _, glob := range listed {
		k.globs[glob] = true
	}
	return k
}

// Names reports whether a glob is exactly this name.
func (k *Kept) Names(name string) bool { return k.globs[name] }

// Has reports whether a glob matches a path of a Record.
func (k *Kept) Has(p string, isDir bool) bool {
	name := path.Base(p)
	if spells(k.globs, name) {
		return true
	}
	for i := range len(p) {
		if p[i] == '/' && k.globs[p[:i]+"/*"] {
			return true
		}
	}

	ending := endingOf(name)
	return !isDir && name[0] != '.' && len(ending) > 1 && k.globs["*"+ending]
}

// Spells reports whether the command's code has this name, or one from which programs derive it.
// Its data do not count, since a log lists the files of trials.
func (k *Kept) Spells(name string) bool { return spells(k.inCode, name) }

func spells(globs map[string]bool, name string) bool {
	stem := strings.TrimSuffix(name, path.Ext(name))
	isRotated := strings.Contains(strings.TrimLeft(stem, "."), ".") && globs[stem]
	return globs[name] || isRotated || (stem != "" && globs[stem+endingOf(name)])
}

func endingOf(name string) string {
	ending, _, _ := strings.Cut(path.Ext(name), "-") // as in all.db-wal
	return ending
}
