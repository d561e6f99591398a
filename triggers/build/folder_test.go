package build

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/mod/modfile"

	"github.com/wakefs/wakefs/fs/testkit"
)

func folderWith(t *testing.T, files map[string]string) string {
	dir := t.TempDir()
	for name, text := range files {
		if err := writeFile(dir+"/"+name, text); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestEmbeddedFilesMustBeDeclared(t *testing.T) {
	dir := folderWith(t, map[string]string{
		"p/a/1.txt": "", "p/a/_draft/2.txt": "", "p/b c/3.txt": "", "p/logo.png": "\x89PNG",
	})
	for patterns, want := range map[string]string{
		`a`:       "<nil>",
		`all:a`:   `p/p.go:2:12: this embeds "p/a/_draft/2.txt"`,
		`a/*`:     `"p/a/_draft/2.txt"`,
		`a "b c"`: `"p/b c/3.txt", which is not among`,
		`*.png`:   "must be text",
	} {
		sources := map[string]string{"p/a/1.txt": "", "p/p.go": "package p\n//go:embed " + patterns + "\nvar f embed.FS\n"}
		if got := fmt.Sprint(checkEmbedded(sources, dir)); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", patterns, got, want)
		}
	}
}

func TestVendorMustMatchGoMod(t *testing.T) {
	const replaced = "v1.0.0\nreplace a.test/a => a.test/fork v1.2.0"
	for _, tt := range []struct{ required, vendored, want string }{
		{"v1.0.0", "v1.0.0", "<nil>"},
		{"v1.1.0", "v1.0.0", "requires a.test/a v1.1.0, but the folder vendor has v1.0.0"},
		{replaced, "v1.0.0 => a.test/fork v1.2.0", "<nil>"},
		{replaced, "v1.0.0", "go mod vendor"},
	} {
		m, err := modfile.Parse("go.mod", []byte("module f\nrequire a.test/a "+tt.required), nil)
		if err != nil {
			t.Fatal(err)
		}
		dir := folderWith(t, map[string]string{
			"vendor/modules.txt": "# a.test/a " + tt.vendored + "\na.test/a\n", "vendor/a.test/a/a.go": "package a",
		})

		c := compiler{temp: t.TempDir()}
		if got := fmt.Sprint(c.useVendor(m, dir)); !strings.Contains(got, tt.want) {
			t.Errorf("%+v: %s", tt, got)
		}
	}
}

func TestOwnRequirementsFromVendor(t *testing.T) {
	imports, err := ownImports()
	if err != nil {
		t.Fatal(err)
	}
	const glob, text = "github.com/bmatcuk/doublestar/v4", "golang.org/x/text"
	for list, want := range map[string]bool{
		"# " + glob + " v4.999.0\n" + glob:            true,
		"# " + glob + " v4.0.0\n" + glob:              false,
		"# " + text + " v0.999.0\n" + text + "/width": false,
	} {
		if got := parseVendored(list)[0].suffices(imports); got != want {
			t.Errorf("%q suffices: %v", list, got)
		}
	}
}

func TestSettingsOfGoMod(t *testing.T) {
	testkit.Slow(t)
	t.Setenv("GOWORK", "")
	files := importing("example.com/f/p", "toolchain go1.999.0\n//wake:tags one two\n")
	files["p/p.go"] = "//go:build one && two\n\npackage p\n"
	dir := folderWith(t, map[string]string{"go.work": "go 1.26.0\n"})

	log, err := os.Create(dir + "/log")
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	_, err = Run(t.Context(), Options{Name: "f", Files: files, Folder: dir, Architectures: []string{runtime.GOARCH}, Log: log})
	if err != nil {
		t.Fatal(err)
	}

	warnings, err := os.ReadFile(log.Name())
	for _, want := range []string{"go.work is ignored", "GOTOOLCHAIN=go1.999.0"} {
		if !strings.Contains(string(warnings), want) {
			t.Errorf("no %q in %q; %v", want, warnings, err)
		}
	}
}

func TestRefusesDynamicExecutable(t *testing.T) {
	code, err := os.ReadFile("/bin/sh")
	if err != nil {
		t.Fatal(err)
	}
	if err := checkStatic(code); !strings.Contains(fmt.Sprint(err), "//wake:tags") {
		t.Error(err)
	}
}
