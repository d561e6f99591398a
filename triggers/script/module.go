package script

import (
	"errors"
	"fmt"
	"go/build"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"
)

// The rules that say where a script's own packages are, and which of their files count. Package
// layout applies them to a folder, and the compiler to the files that layout has read.

// The names of the file that declares a function's module, and of the folder with its libraries.
const (
	ModuleFile = "go.mod"
	VendorDir  = "vendor"
)

// A Module is the import path of a function's folder. It is empty if the function has none.
type Module string

var (
	moduleLine = regexp.MustCompile(`(?m)^[ \t]*module[ \t]+"?([^\s"]+?)"?[ \t\r]*(//.*)?$`)
	importPath = regexp.MustCompile(`^[\w~+-][\w.~+-]*(/[\w~+-][\w.~+-]*)*$`)
)

// ParseModule returns the module that the text of a go.mod declares, or "".
func ParseModule(text string) Module {
	m := moduleLine.FindStringSubmatch(text)
	if m == nil || !importPath.MatchString(m[1]) {
		return ""
	}
	return Module(m[1])
}

// IsBuiltIn reports whether a package is one of [Packages], and no folder can replace it.
func IsBuiltIn(path string) bool {
	_, ok := allowed[path]
	return ok && !isReplaceable(path)
}

// isReplaceable reports whether a package is of the module x/text, which is built in only for
// scripts that have no copy of it. Its packages share internal types, so one that is not built in
// cannot work with those that are. A script gets all of them from one place, and so never meets two
// packages of one path.
func isReplaceable(path string) bool { return Within(path, textRoot) }

// Module.Folder's errors for packages that only wakefs itself could provide.
var (
	errStandard      = errors.New("paths like it belong to the standard library")
	errBuiltInModule = errors.New("its module is built in, and cannot be replaced or extended")
)

// Folder returns where a package that is not built in must be, relative to the function's folder.
// The error says why no folder can hold it.
func (m Module) Folder(path string) (string, error) {
	first, _, _ := strings.Cut(path, "/")
	sub, local := strings.CutPrefix(path, string(m)+"/")
	switch {
	case !importPath.MatchString(path):
		return "", errors.New("write the module's path, followed by the folder")
	case path == string(m):
		return "", errors.New("it is the function itself; move what both need to a subfolder")
	case slices.Contains(standardRoots, first), !local && !strings.Contains(first, "."):
		return "", errStandard
	case slices.ContainsFunc(builtInModules, func(root string) bool { return Within(path, root) }):
		return "", errBuiltInModule
	case slices.Contains(strings.Split(path, "/"), VendorDir):
		return "", errors.New("import a library by its own path, without vendor")
	case local:
		return sub, nil
	}
	return VendorDir + "/" + path, nil
}

// The type checker identifies a package by its path. A package with the path of a compiled one,
// even of one that scripts cannot import, could use the unexported fields of that one's types. So
// no package of a script may lie in one of these trees.
var (
	standardRoots = strings.Fields(`archive bufio bytes cmp compress container context crypto database debug embed
		encoding errors expvar flag fmt go hash html image index internal io iter log maps math mime net os path plugin
		reflect regexp runtime slices sort strconv strings structs sync syscall testing text time unicode unique unsafe
		vendor weak`)
	builtInModules = []string{strings.TrimSuffix(WakePath, "/triggers/wake"), yamlPath, path.Dir(zstdPath)}
)

// mayImport applies Go's rule for folders named internal.
func mayImport(from, path string) bool {
	i := strings.LastIndex(path+"/", "/internal/")
	return i < 0 || Within(from, path[:i])
}

// platform is what build constraints see. It is the same on every node, and so has no architecture.
// Its tags select the code of libraries that needs neither assembly nor package unsafe.
var platform = build.Context{
	GOOS: "linux", Compiler: "gc", BuildTags: []string{"purego", "noasm", "safe", "appengine"},
	ReleaseTags: releaseTags(),
}

// lastReleaseTag does not follow goVersion. A stored version has only the files that the tags
// selected, so a later tag would drop its files with !go1.27, and nothing would replace them.
const lastReleaseTag = "go1.26"

// releaseTags returns go1.1 and its successors, up to lastReleaseTag.
func releaseTags() (tags []string) {
	for !slices.Contains(tags, lastReleaseTag) {
		tags = append(tags, fmt.Sprint("go1.", len(tags)+1))
	}
	return tags
}

// InPackage reports whether a file of an imported folder is part of its package: it is a Go file,
// is no test, and its name and build constraint select it. A file whose header is malformed is, so
// that the compiler reports it.
func InPackage(name, text string) bool {
	selected, err := selects(name, text)
	return selected || err != nil
}

func selects(name, text string) (bool, error) {
	if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
		return false, nil
	}
	p := platform
	p.OpenFile = func(string) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(text)), nil }
	return p.MatchFile("", path.Base(name))
}
