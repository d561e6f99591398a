package layout

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/triggers/script"
)

// tooLarge returns ErrTooLarge, with the function's largest libraries if it has any.
func (f *Function) tooLarge(fsys fs.FS) error {
	sizes := f.byLibrary(fsys, fileSizes(fsys))
	return blame(ErrTooLarge, sizes, func(n int64) string { return humanize.IBytes(uint64(n)) })
}

// tooMany returns the error for a function with more than MaxFiles files.
func (f *Function) tooMany(fsys fs.FS) error {
	counts := f.byLibrary(fsys, func(string) int64 { return 1 })
	err := fmt.Errorf("the function has more than %d files", MaxFiles)
	return blame(err, counts, func(n int64) string { return fmt.Sprint(n, " files") })
}

// namedLibraries is how many libraries an error names.
const namedLibraries = 3

// blame adds the libraries with the largest amounts to err, and the way round.
func blame(err error, amounts map[string]int64, format func(int64) string) error {
	if len(amounts) == 0 {
		return err
	}

	names := slices.SortedFunc(maps.Keys(amounts), func(a, b string) int {
		return cmp.Or(cmp.Compare(amounts[b], amounts[a]), cmp.Compare(a, b))
	})
	var list []string
	for _, name := range names[:min(len(names), namedLibraries)] {
		list = append(list, fmt.Sprintf("library %q has %s", name, format(amounts[name])))
	}
	return fmt.Errorf("%w: %s; %s", err, strings.Join(list, ", "), script.UseCompiled)
}

// byLibrary adds up an amount for the function's files in each vendored module. A package counts by
// itself if the list of go mod vendor lacks its module.
func (f *Function) byLibrary(fsys fs.FS, amount func(p string) int64) map[string]int64 {
	vendor := path.Join(path.Dir(f.Paths[0]), script.VendorDir)
	// The list only improves the names.
	list, _ := readFile(fsys, path.Join(vendor, "modules.txt"), script.MaxSource)
	modules := map[string]string{} // by package
	module := ""
	for line := range strings.Lines(string(list)) {
		switch words := strings.Fields(line); {
		case len(words) > 1 && words[0] == "#":
			module = words[1]
		case len(words) == 1:
			modules[words[0]] = module
		}
	}

	amounts := map[string]int64{}
	for _, p := range f.Paths {
		if pkg, ok := strings.CutPrefix(path.Dir(p), vendor+"/"); ok {
			amounts[cmp.Or(modules[pkg], pkg)] += amount(p)
		}
	}
	return amounts
}

// fileSizes returns a function that gives the size of a file, or 0 if it has vanished. The sizes
// come from the folders, because a node's fs.FS does not open a file that is too large.
func fileSizes(fsys fs.FS) func(p string) int64 {
	sizes, listed := map[string]int64{}, map[string]bool{}
	return func(p string) int64 {
		if dir := path.Dir(p); !listed[dir] {
			listed[dir] = true
			entries, _ := fs.ReadDir(fsys, dir) // the function is refused in any case
			for _, e := range entries {
				if info, err := e.Info(); err == nil {
					sizes[path.Join(dir, e.Name())] = info.Size()
				}
			}
		}
		return sizes[p]
	}
}
