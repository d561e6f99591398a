package sandboxinit

import (
	"io/fs"
	"path"
	"path/filepath"
	"slices"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

// Discarded are the files that a program has left in its own /tmp, which ends with it.
type Discarded struct {
	Paths []string `json:",omitempty"` // the first ones
	Count int      `json:",omitempty"`
}

// caches are the names in /tmp, which is also the home directory, under which programs keep their
// caches and settings.
var caches = []string{
	".cache", ".config", ".local", ".java", ".pki", ".dbus", ".fontconfig", ".mozilla", ".ipython", ".jupyter",
	".texlive*", "hsperfdata_*",
}

const (
	// maxSearched limits the entries of /tmp that are looked at.
	maxSearched = 10_000
	// maxDiscardedText limits the bytes of Discarded.Paths, so that they fit into a message even if
	// JSON takes six bytes for each.
	maxDiscardedText = maxMessage / 8
)

// findDiscarded lists the files with content in /tmp. The init process calls it when the program
// has ended.
func findDiscarded(binds []Bind, given []terminal.Entry) (d Discarded) {
	searched, text := 0, 0
	// The function returns no error.
	_ = filepath.WalkDir("/tmp", func(at string, e fs.DirEntry, err error) error {
		searched++
		isCache := slices.ContainsFunc(caches, func(glob string) bool {
			matched, _ := path.Match("/tmp/"+glob, at) // the patterns are valid
			return matched
		})
		isMachines := slices.ContainsFunc(binds, func(b Bind) bool { return b.Path == at })
		isGiven := slices.ContainsFunc(given, func(e terminal.Entry) bool { return e.Path == at })
		switch {
		case searched > maxSearched:
			return fs.SkipAll
		case err != nil: // the program has closed that directory
			return nil
		case e.IsDir() && (isCache || isMachines):
			return fs.SkipDir
		case isCache || isMachines || isGiven || !e.Type().IsRegular():
			return nil
		}

		if info, err := e.Info(); err == nil && info.Size() > 0 {
			d.Count++
			text += len(at) + len(`"",`)
			if text <= maxDiscardedText {
				d.Paths = append(d.Paths, at)
			}
		}
		return nil
	})
	return d
}
