package layout

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/triggers/script"
)

// maxVisited bounds the entries that the globs of one function are matched against.
const maxVisited = 20 * MaxFiles

var errTooWide = fmt.Errorf("//wake:files would search more than %d files; narrow its globs", maxVisited)

// addDeclared adds the files that the globs of //wake:files select.
func (s *search) addDeclared(f *Function, globs []string) error {
	w := globWalk{search: s, root: path.Dir(f.Paths[0])}
	for _, glob := range globs {
		w.glob = glob
		start, rest := doublestar.SplitPattern(glob)
		depth := 1 + strings.Count(rest, "/")
		switch {
		case strings.Contains(rest, "**"):
			depth = maxVisited
		case !strings.ContainsAny(rest, `*?[{\`):
			start, depth = path.Join(start, rest), 0
		}
		if strings.Contains("/"+start+"/", "/../") { // written with escapes
			continue
		}
		err := w.visit(start, depth)
		if errors.Is(err, errTooWide) {
			f.Err = err
			return nil
		}
		if err != nil {
			return err
		}
	}
	slices.Sort(w.selected)
	before := len(f.Paths)
	for _, p := range slices.Compact(w.selected) {
		if !slices.Contains(f.Paths[:before], p) { // as go.mod may be
			f.Paths = append(f.Paths, p)
		}
	}
	return nil
}

// globWalk matches globs against the files below a script's folder.
type globWalk struct {
	*search
	root     string // the script's folder
	glob     string
	visited  int
	selected []string
}

// visit matches the file at name, which is relative to the root, or the files up to depth levels
// below that folder.
func (w *globWalk) visit(name string, depth int) error {
	w.visited++
	if w.visited > maxVisited {
		return errTooWide
	}
	p := path.Join(w.root, name)
	if name != "." {
		e, err := w.entry(p)
		if e == nil || e.Name()[0] == '.' {
			return err
		}
		if e.Type().IsRegular() && script.Declares([]string{w.glob}, name) {
			w.selected = append(w.selected, p)
		}
		if !e.IsDir() || depth == 0 {
			return nil
		}
	}
	entries, err := w.list(p)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := w.visit(path.Join(name, e.Name()), depth-1); err != nil {
			return err
		}
	}
	return nil
}
