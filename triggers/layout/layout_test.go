package layout_test

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/wakefs/wakefs/triggers/layout"
	"github.com/wakefs/wakefs/triggers/script"
)

func folderOf(files map[string]string) fstest.MapFS {
	fsys := fstest.MapFS{}
	for name, text := range files {
		fsys[name] = &fstest.MapFile{Data: []byte(text)}
		if target, ok := strings.CutPrefix(text, "-> "); ok {
			fsys[name] = &fstest.MapFile{Data: []byte(target), Mode: fs.ModeSymlink}
		}
	}
	return fsys
}

func TestFind(t *testing.T) {
	fsys := folderOf(map[string]string{
		"plain.go": "var s = `\n//wake:param\n`", "plain.params": "", "plain_test.go": "", ".hidden.go": "",
		"team/set.go": "//wake:param\r\n", "team/set.params": "",
		"team/many/many.go": "//wake:files run.py t/** *.txt link.py out/*", "team/many/help.go": "",
		"team/many/run.py": "", "team/many/notes.md": "", "team/many/a.txt": "", "team/many/sub/b.txt": "",
		"team/many/t/a/b.html": "", "team/many/t/.x": "", "team/many/t/.git/x": "", "team/many/t/x.lock": "",
		"team/many/link.py": "-> run.py", "team/many/out": "-> ../../secret", "secret/key": "",
		"team/many/testdata/x.go": "", "team/many/sub/nested.go": "",
		"team/escape.go": `//wake:files ../secret/key \.\./secret/key {..,x}/secret/key /secret/key`,
	})
	found, err := layout.Find(fsys)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range found {
		files, err := f.Read(fsys)
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, fmt.Sprint(f.Name, " ", f.Several, " ", slices.Sorted(maps.Keys(files))))
	}
	want := []string{
		"plain false [plain.go]",
		"team.escape true [team.escape.go]",
		"team.set true [team.set.go team.set.params]",
		"team.many true [a.txt help.go run.py t/a/b.html team.many.go]",
		"team.many.sub.nested false [team.many.sub.nested.go]",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s", strings.Join(got, "\n"))
	}
}

func TestUnreadableFunctions(t *testing.T) {
	many := map[string]string{"f.go": "//wake:files d/*"}
	for i := range layout.MaxFiles {
		many[fmt.Sprint("d/", i)] = ""
	}
	half := strings.Repeat("x", script.MaxSource/2)
	for want, files := range map[string]map[string]string{
		"more than 1000 files":   many,
		"larger than":            {"f.go": "//wake:files a b", "a": half, "b": half},
		"must be a regular file": {"f.go": "//wake:param", "f.params": "-> other", "other": ""},
		"cannot be called g":     {"f.go": "", "g.go": ""},
	} {
		fsys := folderOf(files)
		f, err := layout.OpenFolder(fsys, "f.go")
		f.Name = "g"
		_, readErr := f.Read(fsys)
		if err != nil || readErr == nil || !strings.Contains(readErr.Error(), want) {
			t.Errorf("%v; want %q", errors.Join(err, readErr), want)
		}
	}
}

func TestLargeLibraryIsNamed(t *testing.T) {
	for want, library := range map[string]func(files map[string]string){
		`library "example.org/sheets" has 1.0 MiB, library "example.org/small" has 13 B; add //wake:compiled`: func(files map[string]string) {
			files["f/vendor/example.org/sheets/xl/big.go"] = strings.Repeat(" ", script.MaxSource+1)
		},
		`more than 1000 files: library "example.org/sheets" has 1000 files`: func(files map[string]string) {
			for i := range layout.MaxFiles {
				files[fmt.Sprint("f/vendor/example.org/sheets/xl/f", i, ".go")] = "package xl"
			}
		},
	} {
		files := map[string]string{
			"f/f.go":                          `package f; import ("example.org/small"; "example.org/sheets/xl")`,
			"f/go.mod":                        "module example.com/f",
			"f/vendor/modules.txt":            "# example.org/sheets v1.0.0\n## explicit\nexample.org/sheets/xl\n",
			"f/vendor/example.org/small/s.go": "package small",
		}
		library(files)
		fsys := folderOf(files)
		f, err := layout.Open(fsys, "f/f.go")
		if _, readErr := f.Read(fsys); err != nil || readErr == nil || !strings.Contains(readErr.Error(), want) {
			t.Errorf("%v; want %q", errors.Join(err, readErr), want)
		}
	}
}

// countingFolder counts the files that are opened.
type countingFolder struct {
	fstest.MapFS
	opened int
}

func (c *countingFolder) Open(name string) (fs.File, error) {
	c.opened++
	return c.MapFS.Open(name)
}

func TestFinderReadsOnlyChangedFiles(t *testing.T) {
	fsys := &countingFolder{MapFS: folderOf(map[string]string{"a.go": "", "b.go": "", "b.params": ""})}
	finder := layout.Finder{Version: func(info fs.FileInfo) any { return fmt.Sprint(info.Name(), info.Size()) }}
	if _, err := finder.Find(fsys); err != nil {
		t.Fatal(err)
	}
	fsys.MapFS["b.go"].Data, fsys.opened = []byte("//wake:param"), 0
	found, err := finder.Find(fsys)
	if err != nil || fsys.opened != 1 || !slices.Equal(found[1].Paths, []string{"b.go", "b.params"}) {
		t.Errorf("opened %d files, found %+v, %v", fsys.opened, found, err)
	}
}
