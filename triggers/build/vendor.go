package build

import (
	"errors"
	"fmt"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/semver"

	"github.com/wakefs/wakefs/triggers"
	"github.com/wakefs/wakefs/triggers/script"
)

// useVendor makes a go.mod take its libraries from the vendor folder in dir, if there is one. The
// go command cannot use that itself, since it lacks this wakefs, and perhaps packages that this
// needs.
func (c *compiler) useVendor(m *modfile.File, dir string) error {
	if dir == "" {
		return nil
	}
	vendor := filepath.Join(dir, script.VendorDir)
	list, err := os.ReadFile(filepath.Join(vendor, "modules.txt"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	imports, err := ownImports()
	if err != nil {
		return err
	}

	for i, v := range parseVendored(string(list)) {
		if v.path == ownModule || len(v.packages) == 0 || !v.suffices(imports) {
			continue
		}
		if err := v.check(m); err != nil {
			return err
		}

		to := fmt.Sprint("vendor/", i)
		if err := v.copy(vendor, filepath.Join(c.temp, to)); err != nil {
			return err
		}
		if err := errors.Join(m.AddRequire(v.path, v.version), m.AddReplace(v.path, "", "../"+to, "")); err != nil {
			return err
		}
	}
	return nil
}

// vendored is a module in vendor/modules.txt.
type vendored struct {
	path, version, goVersion string
	replacement              string // such as "=> ./fork", or empty
	packages                 []string
}

func parseVendored(list string) (all []vendored) {
	for line := range strings.Lines(list) {
		switch words := strings.Fields(line); {
		case len(words) > 2 && words[0] == "#":
			all = append(all, vendored{path: words[1], version: words[2], goVersion: "1.16", replacement: strings.Join(words[3:], " ")})
		case len(all) == 0:
		case len(words) > 2 && words[0] == "##" && words[len(words)-2] == "go":
			all[len(all)-1].goVersion = words[len(words)-1]
		case len(words) == 1 && fs.ValidPath(words[0]):
			all[len(all)-1].packages = append(all[len(all)-1].packages, words[0])
		}
	}
	return all
}

// copy makes a module of the vendored one. It leaves out the modules whose paths begin with its
// own.
func (v *vendored) copy(vendor, to string) error {
	root := filepath.Join(vendor, v.path)
	err := fs.WalkDir(os.DirFS(root), ".", func(p string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		if path.Ext(p) == ".go" && !slices.Contains(v.packages, path.Join(v.path, path.Dir(p))) {
			return nil
		}
		text, err := os.ReadFile(filepath.Join(root, p))
		if err != nil {
			return err
		}
		return writeFile(filepath.Join(to, p), string(text))
	})
	if err != nil {
		return err
	}
	return writeFile(filepath.Join(to, script.ModuleFile), fmt.Sprintf("module %s\n\ngo %s\n", v.path, v.goVersion))
}

// check returns an error if go.mod asks for other code than was vendored.
func (v *vendored) check(m *modfile.File) error {
	want := vendored{version: v.version}
	for _, r := range m.Require {
		if r.Mod.Path == v.path {
			want.version = r.Mod.Version
		}
	}
	for _, r := range m.Replace {
		applies := r.Old.Version == want.version || r.Old.Version == "" && want.replacement == ""
		if r.Old.Path == v.path && applies {
			want.replacement = strings.TrimSpace("=> " + r.New.Path + " " + r.New.Version)
		}
	}

	if want.origin() == v.origin() {
		return nil
	}
	return fmt.Errorf("go.mod requires %s %s, but the folder vendor has %s; run `go mod vendor`, or remove that folder",
		v.path, want.origin(), v.origin())
}

func (v *vendored) origin() string { return strings.TrimSpace(v.version + " " + v.replacement) }

// suffices reports whether the module has all that wakefs, which has these imports, needs of it.
func (v *vendored) suffices(imports []string) bool {
	least, needed := ownRequirements[v.path]
	if !needed {
		return true
	}

	lacks := func(p string) bool { return script.Within(p, v.path) && !slices.Contains(v.packages, p) }
	return semver.Compare(v.version, least) >= 0 && !slices.ContainsFunc(imports, lacks)
}

// ownImports returns the packages that triggers.GuestSource imports.
func ownImports() (imports []string, err error) {
	source := triggers.GuestSource()
	err = fs.WalkDir(source, ".", func(p string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || strings.HasSuffix(p, "_test.go") {
			return err
		}
		text, err := fs.ReadFile(source, p)
		if err != nil {
			return err
		}
		f, err := parser.ParseFile(token.NewFileSet(), p, text, parser.ImportsOnly)
		if err != nil {
			return err
		}

		for _, spec := range f.Imports {
			imports = append(imports, strings.Trim(spec.Path.Value, `"`))
		}
		return nil
	})
	return imports, err
}
