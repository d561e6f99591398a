package build

import (
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/modfile"

	"github.com/wakefs/wakefs/fs/testkit"
)

func TestOwnRequirementsAreThoseOfGoMod(t *testing.T) {
	text, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	m, err := modfile.Parse("go.mod", text, nil)
	if err != nil {
		t.Fatal(err)
	}

	for module, version := range ownRequirements {
		if !slices.ContainsFunc(m.Require, func(r *modfile.Require) bool { return r.Mod.String() == module+"@"+version }) {
			t.Errorf("go.mod does not have %s %s", module, version)
		}
	}
}

// importing returns the files of a function that uses a package.
func importing(path, module string) map[string]string {
	return map[string]string{"go.mod": "module example.com/f\n" + module, "f.go": `//wake:compiled
//wake:on arrive /**
package f

import (
	_ "` + path + `"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(*wake.Context, wake.Event) error { return nil }
`}
}

func TestRefusesCodeThatTheVersionLacks(t *testing.T) {
	for want, files := range map[string]map[string]string{
		"go.mod:2:1: example.org/a is replaced by ../a, which is outside": importing("example.org/a", "replace example.org/a => ../a\n"),
		"go.mod:2:1: example.org/a is replaced by /a, which is outside":   importing("example.org/a", "replace example.org/a => /a\n"),
	} {
		_, err := Run(t.Context(), Options{Name: "f", Files: files})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// TestVendored uses a module that cannot be downloaded, and builds it in two folders.
func TestVendored(t *testing.T) {
	testkit.Slow(t)
	var builds []string
	for range 2 {
		dir := t.TempDir()
		for name, text := range map[string]string{
			"modules.txt":            "# example.invalid/a v1.0.0\n## explicit; go 1.22\nexample.invalid/a\n",
			"example.invalid/a/a.go": "package a\n\nfunc init() {\n\tfor range 2 {\n\t}\n}\n",
		} {
			if err := writeFile(dir+"/vendor/"+name, text); err != nil {
				t.Fatal(err)
			}
		}

		files := importing("example.invalid/a", "require example.invalid/a v1.0.0\n")
		r, err := Run(t.Context(), Options{Name: "f", Files: files, Folder: dir, Architectures: []string{runtime.GOARCH}})
		if err != nil {
			t.Fatal(err)
		}
		builds = append(builds, r.Files["f.build"])
	}
	if builds[0] != builds[1] {
		t.Errorf("the same source gives different builds:\n%s", builds)
	}
}
