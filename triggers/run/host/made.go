package host

import (
	"errors"
	iofs "io/fs"
	"path"
	"slices"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Made reports whether the call has written or moved a file into dir whose name matches a pattern
// of path.Match. A listing would make it conflict with every other call that writes there.
func (h *Host) Made(dir, pattern string) (bool, error) {
	matches := func(name string) bool {
		ok, _ := path.Match(pattern, name) // a malformed pattern matches nothing
		return ok
	}

	cameWhole := false
	for p := range h.wrote.Ever() {
		cameWhole = cameWhole || script.Within(dir, p)
		for ; p != "/"; p = path.Dir(p) { // the match may be a folder of results
			if name := path.Base(p); matches(name) && h.isSameFile(p, path.Join(dir, name)) {
				return true, nil
			}
		}
	}
	if !cameWhole {
		return false, nil
	}

	for after := ""; ; {
		page, err := h.ReadDir(dir, after, 1000)
		if errors.Is(err, iofs.ErrNotExist) {
			return false, nil
		}
		found := slices.ContainsFunc(page, func(a wake.Attr) bool { return matches(a.Name) })
		if found || len(page) == 0 {
			return found, err
		}
		after = page[len(page)-1].Name
	}
}

// isSameFile reports whether two paths lead to one file, as through a symbolic link to its folder.
func (h *Host) isSameFile(a, b string) bool {
	ino := h.inoAt(a)
	return ino != 0 && ino == h.inoAt(b)
}
