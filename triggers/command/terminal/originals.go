package terminal

import (
	"maps"
	"path"
	"strings"
)

// HomeInState is the name of a lasting home folder in a function's state.
const HomeInState = ".home"

// Originals returns the contents that the files of a version give its command, by the paths
// that their copies have below the state directory, and the globs of its record.
func Originals(files map[string]string) (map[string]string, *Kept) {
	originals := maps.Clone(files)
	var globs, listed []string
	for name, text := range files {
		if path.Ext(name) != ".terminal" {
			continue
		}
		record, err := Parse(text)
		if err != nil { // it is some other file
			continue
		}
		globs, listed = append(globs, record.Keep...), append(listed, record.Listed...)

		for _, e := range record.Entries {
			below := e.Path[len(Current):]
			if strings.HasPrefix(e.Path, Home) && record.Home != Same {
				below = path.Join(HomeInState, below)
			}
			if e.Kind == Copy || e.Kind == Program {
				originals[below] = e.Data
			}
		}
	}
	return originals, NewKept(globs, listed...)
}
