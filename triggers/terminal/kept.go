package terminal

import (
	"path"
	"strings"
)

// Kept is a set of the globs in Record.Keep. A glob has one of three forms:
//
//   - job.log is that name in any folder, and what programs make of it, such as job.log.1.
//   - *.log is each file with that ending that is not hidden.
//   - ~/.tool/* is all below that folder.
type Kept struct{ globs map[string]bool }

// NewKept returns the set of some globs.
func NewKept(globs []string) *Kept {
	k := &Kept{globs: make(map[string]bool, len(globs))}
	for _, glob := range globs {
		k.globs[glob] = true
	}
	return k
}

// Names reports whether a glob is exactly this name.
func (k *Kept) Names(name string) bool { return k.globs[name] }

// Has reports whether a glob matches a path of a Record.
func (k *Kept) Has(p string, isDir bool) bool {
	name := path.Base(p)
	if k.Names(name) {
		return true
	}
	for i := range len(p) {
		if p[i] == '/' && k.globs[p[:i]+"/*"] {
			return true
		}
	}

	stem := strings.TrimSuffix(name, path.Ext(name))
	ending, _, _ := strings.Cut(path.Ext(name), "-") // as in all.db-wal
	isRotated := strings.Contains(strings.TrimLeft(stem, "."), ".") && k.Names(stem)
	if isRotated || (stem != "" && k.Names(stem+ending)) {
		return true
	}
	return !isDir && name[0] != '.' && len(ending) > 1 && k.globs["*"+ending]
}
