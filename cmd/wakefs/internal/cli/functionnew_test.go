package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/wrap"
)

func TestScaffoldOfEachSample(t *testing.T) {
	for _, name := range likeNames() {
		files, err := scaffold("mine", name)
		if err != nil {
			t.Fatal(err)
		}
		src, test := files["mine.go"], files["mine_test.go"]
		if !strings.Contains(src, "\npackage mine\n") || !strings.HasPrefix(test, "package mine\n") {
			t.Errorf("%s has another package", name)
		}
	}
}

func TestEachFlagOfACommandHasAGroup(t *testing.T) {
	offered := newTriggerNew().Flags()
	commandFlags(new(wrap.Options)).VisitAll(func(f *pflag.Flag) {
		if offered.Lookup(f.Name) == nil {
			t.Errorf("--%s is in none of commandFlagGroups", f.Name)
		}
	})
}

func TestNamesThatGoIgnores(t *testing.T) {
	for file, want := range map[string]bool{"resize_photos.go": true, "_mine.go": false, "from_windows.go": false} {
		if got := goBuilds(file); got != want {
			t.Errorf("%s: %t", file, got)
		}
	}
}

func TestNewWithNeeds(t *testing.T) {
	for _, c := range []struct{ like, needs, want string }{
		{"", `{name}.md5 "read me"`, "*.length !/**/*.md5 !\"/**/read me\"\n//wake:needs {name}.md5 \"read me\"\n"},
		{"", ".", "*.length\n//wake:needs .\n"},
		{"partition", "{stem}.ok", "/rejected/**\n//wake:needs {stem}.ok\n"},
		{"send", "ok", "sent}/**\n//wake:needs ok\n"},
		{"", "*.md5", `"*.md5" is a glob`},
		{"virusscan", "a", "this sample has none"},
	} {
		files, err := scaffold("mine", c.like)
		if err != nil {
			t.Fatal(err)
		}

		err = addNeeds("mine", files, []string{c.needs}, c.like == "")
		got := files["mine.go"]
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got\n%s", c, got)
		}
	}
}

func TestCheckoutOfAProgram(t *testing.T) {
	for mod, isOurs := range map[string]bool{
		"module " + ownModule + "\n\ngo 1.26\n":             true,
		"module " + ownModule + "-tools\n":                  false,
		"module mine\n\nrequire " + ownModule + " v0.0.0\n": false,
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "go.mod"), []byte(mod), 0o644); err != nil {
			t.Fatal(err)
		}
		if got := checkoutOf(filepath.Join(dir, "bin", "wakefs")); (got == dir) != isOurs {
			t.Errorf("with %q, the checkout is %q", mod, got)
		}
	}
}

func TestCompiledFunctionIsInstalledWithItsValues(t *testing.T) {
	t.Chdir(t.TempDir())
	files, err := scaffold("mine", "email")
	if err != nil {
		t.Fatal(err)
	}

	var out strings.Builder
	err = createCompiled(&out, "mine", files)
	const want = "wakefs function install ./mine --set Server=VALUE --set From=VALUE --set To=VALUE --allow\n"
	if err != nil || !strings.Contains(out.String(), want) {
		t.Errorf("%v:\n%s", err, &out)
	}
}
