package trial

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/worker"
)

func TestMain(m *testing.M) {
	worker.Main()
	os.Exit(m.Run())
}

// try runs a script on samples and returns a line for each call, with its event and its effects.
func try(t *testing.T, o Options, script string) (calls []string, err error) {
	t.Helper()
	o.Script = filepath.Join(t.TempDir(), "f.go")
	if err := os.WriteFile(o.Script, []byte(script), 0o644); err != nil {
		t.Fatal(err)
	}
	err = o.Run(t.Context(), func(r *admin.Trial) {
		words := []string{r.Event, r.Path, r.ResultText()}
		if len(r.Paths) > 0 {
			words[1] = strings.Join(r.Paths, ",")
		}
		for _, f := range r.Files {
			words = append(words, f.Path+"="+f.Head)
		}
		calls = append(calls, strings.Join(words, " "))
	})
	return calls, err
}

// Each file of a folder that wakes the script gets an event, and all files exist from the start.
func TestFolder(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "samples")
	old := time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)
	for _, name := range []string{"a.txt", "b.txt", "notes.md", "sub/c.txt"} {
		at := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(at), 0o755), os.WriteFile(at, []byte(name[:1]), 0o644),
			os.Chtimes(at, old, old)); err != nil {
			t.Fatal(err)
		}
	}
	const head, tail = "package main\n\nimport (\n\t\"errors\"\n\n" +
		"\t\"github.com/wakefs/wakefs/triggers/wake\"\n)\n\nvar no = errors.New(\"no\")\n\n", "\n}\n"
	const each = head + "func Handle(c *wake.Context, e wake.Event) error {\n"
	const count = `	n := 0
	err := c.Walk("/", func(name string, info wake.FileInfo) error {
		if info.Mode().IsRegular() && info.ModTime().Year() == 2020 && info.ChangeTime().Year() == 2020 {
			n++
		}
		return nil
	})
	return errors.Join(err, c.WriteFile("/n", []byte{byte('0' + n)}))`
	for _, tt := range []struct {
		what, script string
		o            Options
		want         []string
		err          string
	}{
		{"a file at a time", "//wake:on arrive /in/**/*.txt\n" + each + count + tail, Options{},
			[]string{"arrive /in/a.txt done /n=4", "arrive /in/b.txt done /n=4", "arrive /in/sub/c.txt done /n=4"}, ""},
		{"folders that a rule names", "//wake:on arrive /in/*/*.txt\n" + each + "\treturn nil" + tail, Options{},
			[]string{"arrive /in/x/a.txt done", "arrive /in/x/b.txt done"}, ""},
		{
			"elsewhere", "//wake:on arrive /in/*/*.txt\n" + each + "\treturn nil" + tail, Options{As: "/in"},
			[]string{"arrive /in/sub/c.txt done"}, "",
		},
		{"some fail",
			"//wake:on arrive /in/*.txt\n" + each + "\tif e.Name == \"a.txt\" {\n\t\treturn no\n\t}\n\treturn nil" + tail,
			Options{},
			[]string{"arrive /in/a.txt failed", "arrive /in/b.txt done"}, "f failed in 1 of 2 calls:\n  \"/in/a.txt\": "},
		{"batches", "//wake:on arrive /in/**/*.txt\n//wake:batch 2 1s\n" + head +
			"func HandleBatch(c *wake.Context, e []wake.Event) error {\n\treturn nil" + tail,
			Options{},
			[]string{"arrive /in/a.txt,/in/b.txt done", "arrive /in/sub/c.txt done"}, ""},
		{"one is rejected",
			"//wake:on arrive /in/*.txt\n" + each + "\tif e.Name == \"a.txt\" {\n\t\treturn c.Reject(e, \"no\")\n\t}\n\treturn nil" + tail,
			Options{},
			[]string{"arrive /in/a.txt rejected", "arrive /in/b.txt done"}, ""},
		{"a schedule", "//wake:every @daily\n" + each + count + tail, Options{}, []string{"every  done /n=4"}, ""},
		{
			"nothing wakes it", "//wake:on arrive /in/*.pdf\n" + each + "\treturn nil" + tail, Options{}, nil,
			"none of the 4 files would wake f, which wakes for: arrive /in/*.pdf",
		},
	} {
		tt.o.File = dir
		got, err := try(t, tt.o, tt.script)
		if !slices.Equal(got, tt.want) || (err == nil) != (tt.err == "") ||
			err != nil && !strings.HasPrefix(err.Error(), tt.err) {
			t.Errorf("%s:\n got %q, %v\nwant %q, %s", tt.what, got, err, tt.want, tt.err)
		}
	}
}
