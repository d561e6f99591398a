package wrap

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

func TestHiddenPathsAreRecorded(t *testing.T) {
	top, err := os.MkdirTemp("/var/tmp", "wakefs-test-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(top) })
	for _, name := range []string{"a", "b"} {
		if err := os.Mkdir(filepath.Join(top, name), 0o755); err != nil {
			t.Fatal(err)
		}
	}

	for _, tt := range []struct {
		settings, with, without string
		public, private         string
	}{
		{settings: "dir=TOP/a", public: "/a"},
		{settings: "db=sqlite:///TOP/a/new.db", public: "/a"},
		{settings: "dir=TOP/a", with: "/a"},
		{settings: "dir=TOP/a", without: "/a"},
		{settings: "dir=TOP", with: "/a", private: "/b"},
		{settings: "# dir=TOP/a\nurl=http://host/TOP/a\ndirs=/var:/opt:/var/run:/var/tmp/none:TOP/no/such"},
	} {
		project(t, map[string]string{"a.sh": ". ./job.conf", "job.conf": strings.ReplaceAll(tt.settings, "TOP", top)})
		o := options("sh", "a.sh", "{file}")
		o.Earlier = map[string]string{} // such a function is written in spite of its differences
		if tt.with != "" {
			o.With = []string{top + tt.with}
		}
		if tt.without != "" {
			o.Without = []string{top + tt.without}
		}

		f := compiled(t, o)
		for file, want := range map[string]string{f.Record: tt.public, namesFile("f"): tt.private} {
			r, err := terminal.Parse(f.Files[file])
			if err != nil {
				t.Fatal(err)
			}
			paths := slices.DeleteFunc(r.Machine, func(p string) bool { return withinAny(p, dataDirs) })
			if got := strings.TrimPrefix(strings.Join(paths, " "), top); got != want {
				t.Errorf("%+v: %s has %q", tt, file, paths)
			}
		}
	}
}
