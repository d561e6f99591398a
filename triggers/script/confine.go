package script

import (
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs/glob"
)

// Confined reports whether the function may use only the folders in Read and Write.
func (s *Spec) Confined() bool { return len(s.Read)+len(s.Write) > 0 }

// Within reports whether a clean path is folder or lies below it.
func Within(p, folder string) bool { return glob.Within(p, folder) }

// allowFolders parses the folders of //wake:allow read FOLDER… or //wake:allow write FOLDER….
func (d *directives) allowFolders(access string, folders []word) {
	list := &d.spec.Read
	if access == "write" {
		list = &d.spec.Write
	}
	for _, a := range folders {
		folder, err := checkFolder(a.text)
		switch {
		case err != nil:
			d.errorf(a.pos, "%v", err)
		case access == "write" && Within(folder, scriptDir):
			d.errorf(a.pos, "a confined function cannot write in %s, where it could deploy code that is not confined", scriptDir)
		case !slices.Contains(*list, folder): // two parameters may name one folder
			*list = append(*list, folder)
		}
	}
}

// confineRules rejects the rules of a confined function that reach beyond its folders, since events
// reveal names.
func (d *directives) confineRules() {
	if !d.spec.Confined() {
		return
	}
	folders := slices.Concat(d.spec.Read, d.spec.Write)
	for i, rule := range d.spec.Rules {
		for _, glob := range rule.Globs {
			base := globBase(glob)
			if !slices.ContainsFunc(folders, func(folder string) bool { return Within(base, folder) }) {
				d.errorf(d.rules[i], "%q is not within the folders that the function may read; add //wake:allow read %s",
					glob, QuotePath(base))
			}
		}
	}
}

// globBase returns the longest path that is, or lies above, everything that an absolute glob
// matches.
func globBase(glob string) string {
	var base strings.Builder
	for i := 0; i < len(glob); i++ {
		if strings.IndexByte("*?[{", glob[i]) >= 0 {
			return path.Dir(base.String() + "x")
		}
		if glob[i] == '\\' && i+1 < len(glob) {
			i++
		}
		base.WriteByte(glob[i])
	}
	return path.Clean(base.String())
}
