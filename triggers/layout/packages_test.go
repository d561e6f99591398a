package layout

import (
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/wakefs/wakefs/triggers/script"
)

// importing returns a function that imports the given packages.
func importing(paths ...string) string {
	text := "//wake:on arrive /in/*\npackage p\n\nimport \"" + script.WakePath + "\"\n"
	for _, p := range paths {
		text += fmt.Sprintf("import _ %q\n", p)
	}
	return text + "\nfunc Handle(*wake.Context, wake.Event) error { return nil }\n"
}

func TestPackages(t *testing.T) {
	const (
		dep = "p/vendor/example.org/dep/"
		all = "p: p/go.mod p/p.go " + dep + "dep.go p/words/say.go"
	)
	module := map[string]string{
		"p/p.go":                  importing("example.com/p/words"),
		"p/go.mod":                "module example.com/p // a comment\r\n",
		"p/words/say.go":          "package words\nimport _ \"example.org/dep\"\n",
		"p/words/say_test.go":     "package words\nimport _ \"example.org/testing\"\n",
		"p/words/gen.go":          "//go:build ignore\n\npackage main\nimport _ \"example.org/testing\"\n",
		"p/unused/unused.go":      "package unused\n",
		dep + "dep.go":            "package dep\n",
		dep + "dep_amd64.go":      "package dep\n",
		dep + "dep_arm64.go":      "package dep\n",
		dep + "example/sample.go": importing(),

		"p/vendor/example.org/testing/t.go": "package testing\n",
	}
	for _, tt := range []struct {
		name    string
		changes map[string]string // a text that begins with -> makes a link
		want    string
		refused string // why p cannot be deployed
	}{
		{name: "exactly the imported files", want: all},
		{name: "no import", changes: map[string]string{"p/p.go": importing("fmt")}, want: "p: p/p.go"},
		{
			name: "a syntax error in the script", changes: map[string]string{"p/p.go": "packag p\n"},
			want: "p: p/p.go", refused: "p.go:1:1",
		},
		{
			name: "a syntax error in a package", changes: map[string]string{"p/words/say.go": module["p/words/say.go"] + "func {"},
			want: all, refused: "words/say.go:3:6",
		},
		{
			name: "a cycle", changes: map[string]string{dep + "dep.go": "package dep\nimport _ \"example.com/p/words\"\n"},
			want: all, refused: "import cycle",
		},
		{
			name:    "functions below, one of them half saved",
			changes: map[string]string{"p/jobs/a.go": importing(), "p/later/b.go": "", "p/vendor/c.go": importing()},
			want:    all + "; p.jobs.a: p/jobs/a.go; p.later.b: p/later/b.go; p.vendor.c: p/vendor/c.go",
		},
		{
			name:    "an imported function stays one",
			changes: map[string]string{"p/p.go": importing("example.com/p/job"), "p/job/job.go": importing()},
			want:    "p: p/go.mod p/p.go; p.job: p/job/job.go", refused: `"job/job.go" is in an imported package`,
		},
		{
			name:    "a link to a folder",
			changes: map[string]string{"p/p.go": importing("example.com/p/link"), "p/link": "->words"},
			want:    "p: p/go.mod p/p.go", refused: "has no Go file in link",
		},
		{
			name:    "a path that leaves the folder",
			changes: map[string]string{"p/p.go": importing("example.com/p/../q"), "q/q.go": importing()},
			want:    "p: p/go.mod p/p.go; q: q/q.go", refused: "not available",
		},
		{
			name:    "libraries of a removed function",
			changes: map[string]string{"q/vendor/modules.txt": "", "q/vendor/example.org/x/x.go": importing()}, want: all,
		},
		{
			name:    "libraries of the whole folder",
			changes: map[string]string{"go.mod": "module all\n", "vendor/example.org/x/x.go": "package x\n"}, want: all,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			texts, fsys := maps.Clone(module), fstest.MapFS{}
			maps.Copy(texts, tt.changes)
			for name, text := range texts {
				fsys[name] = &fstest.MapFile{Data: []byte(text)}
				if target, ok := strings.CutPrefix(text, "->"); ok {
					fsys[name] = &fstest.MapFile{Data: []byte(target), Mode: fs.ModeSymlink}
				}
			}
			found, err := Find(fsys)
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, f := range found {
				got = append(got, f.Name+": "+strings.Join(slices.Sorted(slices.Values(f.Paths)), " "))
			}
			if got := strings.Join(got, "; "); got != tt.want {
				t.Fatalf("found %s\nwant  %s", got, tt.want)
			}
			files, err := found[0].Read(fsys)
			if err == nil {
				_, err = script.Compile("p", files)
			}
			if (err == nil) != (tt.refused == "") || err != nil && !strings.Contains(err.Error(), tt.refused) {
				t.Errorf("got %v, want %q", err, tt.refused)
			}
		})
	}
}

// beingSaved lists a file that cannot be opened.
type beingSaved struct {
	fs.FS
	name string
}

func (b beingSaved) Open(name string) (fs.File, error) {
	if name == b.name {
		return nil, fs.ErrNotExist
	}
	return b.FS.Open(name)
}

func TestPackageFileBeingSaved(t *testing.T) {
	module := fstest.MapFS{
		"p/p.go":        {Data: []byte(importing("example.com/p/a"))},
		"p/go.mod":      {Data: []byte("module example.com/p\n")},
		"p/a/a.go":      {Data: []byte("package a\n")},
		"p/a/b.go":      {Data: []byte("package a\n")},
		"p/jobs/job.go": {Data: []byte(importing())},
	}
	for name := range module {
		fsys := beingSaved{module, name}
		found, err := Find(fsys)
		if err != nil || len(found) != 2 {
			t.Fatalf("without %s, found %v: %v", name, found, err)
		}
		if files, err := found[0].Read(fsys); err == nil && len(files) != 4 {
			t.Errorf("without %s, the function is complete with %d files", name, len(files))
		}
	}
}
