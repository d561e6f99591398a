package wrap

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// environmentFor returns the environment of some programs, with the active ones.
func environmentFor(t *testing.T, programs ...string) *environment {
	t.Helper()
	e := &environment{bins: map[string]string{}, files: map[string]string{}}
	for _, name := range programs {
		if file, err := e.use(name); file == "" || err != nil {
			t.Fatalf("%s is at %q: %v", name, file, err)
		}
	}
	if err := e.useActive(); err != nil {
		t.Fatal(err)
	}
	return e
}

// wantPaths checks the paths of an environment, which are all below dir.
func (e *environment) wantPaths(t *testing.T, dir, want string) {
	t.Helper()
	got := strings.ReplaceAll(strings.Join(slices.Sorted(slices.Values(e.paths)), " "), dir+"/", "")
	if got != want {
		t.Errorf("it uses %q, want %q", got, want)
	}
}

func TestShimsOfSeveralTools(t *testing.T) {
	dir := project(t, map[string]string{
		".asdf/bin/asdf":  "#!/bin/sh\necho \"$HOME/.asdf/installs/$2/bin/$2\"\n",
		".asdf/shims/one": "", ".asdf/installs/one/bin/one": "",
		".asdf/shims/two": "", ".asdf/installs/two/bin/two": "",
	})
	t.Setenv("PATH", dir+"/.asdf/shims:/usr/bin:/bin")

	all := environmentFor(t, "one", "two").variables()
	want := "PATH=" + dir + "/.asdf/installs/one/bin:" + dir + "/.asdf/installs/two/bin:/usr/bin:"
	if !strings.HasPrefix(all[len(all)-1], want) {
		t.Errorf("the variables are %q, want %q…", all, want)
	}
}

func TestCondaThatIsNotActive(t *testing.T) {
	dir := project(t, map[string]string{"conda/conda-meta/history": "", "conda/condabin/conda": "", "conda/bin/tool": ""})

	t.Setenv("PATH", dir+"/conda/condabin:/usr/bin:/bin")
	environmentFor(t, "wc").wantPaths(t, dir, "")

	t.Setenv("PATH", dir+"/conda/bin:/usr/bin:/bin")
	environmentFor(t, "wc").wantPaths(t, dir, "conda")
}

func TestEditableInstall(t *testing.T) {
	dir := project(t, map[string]string{
		"venv/pyvenv.cfg": "", "venv/bin/activate_this.py": "",
		"venv/bin/python": "#!/bin/sh\nprintf '\\n%s\\n' \"$HOME/venv\" \"$HOME\"\n",
		"pyproject.toml":  "", ".env": "", ".git/hooks/check.py": "", "data/a.csv": "", "f/f.go": "", "f/job.py": "",
		"single.py": "", "pkg/__init__.py": "", "space/part/__init__.py": "", "pkg.egg-info/PKG-INFO": "",
	})
	t.Setenv("VIRTUAL_ENV", dir+"/venv")

	environmentFor(t, "python").wantPaths(t, dir, "pkg pkg.egg-info single.py space venv")
}

func TestLinkedPackages(t *testing.T) {
	dir := project(t, map[string]string{
		"bin/node": "", "packages/a/index.js": "", "packages/b/index.js": "", "packages/unused/index.js": "",
		"bin/Rscript": "#!/bin/sh\necho \"$HOME/renv\"\n", "cache/glue/DESCRIPTION": "",
	})
	for link, target := range map[string]string{
		"node_modules/a": "../packages/a", "node_modules/@scope/b": "../../packages/b", "node_modules/self": "..",
		"node_modules/gone": "../packages/gone", "renv/glue": dir + "/cache/glue",
	} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(link), 0o755), os.Symlink(target, link)); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+"/bin:/usr/bin:/bin")
	t.Setenv("NODE_PATH", "node_modules")

	environmentFor(t, "node").wantPaths(t, dir, "bin node_modules packages/a packages/b")
	environmentFor(t, "Rscript").wantPaths(t, dir, "bin cache/glue renv")
}
