package cli

import (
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
