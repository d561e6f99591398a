package overlay

import (
	"maps"
	"path"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

// Originals returns the contents that the files of a version give the lower layer, by the paths
// that their copies have below the state directory, and the globs of its record.
func Originals(files map[string]string) (map[string]string, *terminal.Kept) {
	originals := maps.Clone(files)
	var globs, listed []string
	for name, text := range files {
		if path.Ext(name) != ".terminal" {
			continue
		}
		record, err := terminal.Parse(text)
		if err != nil { // it is some other file
			continue
		}
		globs, listed = append(globs, record.Keep...), append(listed, record.Listed...)

		for _, e := range record.Entries {
			below := e.Path[len(terminal.Current):]
			if strings.HasPrefix(e.Path, terminal.Home) && record.Home != terminal.Same {
				below = path.Join(HomeDir[1:], below)
			}
			if e.Kind == terminal.Copy || e.Kind == terminal.Program {
				originals[below] = e.Data
			}
		}
	}
	return originals, terminal.NewKept(globs, listed...)
}
