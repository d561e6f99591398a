package command

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
)

func TestScope(t *testing.T) {
	for _, tt := range []struct{ arg, seen, unseen string }{
		{"/in/a", "/in/a /in/a.txt /in/a-1.png /in/a_b /in/a-journal", "/in/ab /in/b /in/.a /a /in/ba.txt"},
		{"if=/in/a", "/in/a", "/in/b"},
		{"--out=/in/../out//a/", "/out/a", "/in/a"},
		{"/out/f-%03d.jpg", "/out/f-001.jpg /out/f-1000.jpg /out/f-%03d.jpg /out/f-1.jpg.tmp", "/out/f-.jpg /out/f-x.jpg"},
		{"/out/%d-%d", "/out/1-22", "/out/1 /out/1-"},
		{"/in/a.pdf[0]", "/in/a.pdf /in/a.pdf[0]", "/in/a"},
		{"/in/[0]", "/in/[0]", "/in/a /in/.a /in/..a"},
		{"/in/a.*", "/in/a.*", "/in/a.txt"},
		{"/in/\xff", "/in/\xff /in/\xff.txt", "/in/\xfe"},
		{"/", "", "/a /in/a"},
		{"in/a", "", "/in/a"},
		{"concat:/in/a", "", "/in/a"},
	} {
		s := newScope(namedPaths(&Spec{Args: []string{"/in/b", tt.arg}}))
		for want, list := range map[bool]string{true: tt.seen, false: tt.unseen} {
			for p := range strings.FieldsSeq(list) {
				if got := s.all || s.sees(path.Dir(p), path.Base(p)); got != want {
					t.Errorf("with the argument %q, sees(%q) = %v", tt.arg, p, got)
				}
			}
		}
	}
}

func TestPolicy(t *testing.T) {
	dir := t.TempDir()
	tool := filepath.Join(dir, "tool")
	if err := os.WriteFile(tool, nil, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, bad := range [][2]string{
		{"/usr/bin/sh", ""}, {"a=sh", ""}, {"", ""}, {"sh sh=/bin/dash", ""},
		{"sh", "/"}, {"sh", "/etc"}, {"sh", "/dev/null"}, {"sh", "opt"}, {"sh", dir + "/none"},
	} {
		if _, err := NewPolicy(strings.Split(bad[0], " "), strings.Fields(bad[1])); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
	p, err := NewPolicy([]string{"sh", "sh", "no-such-program", "tool=" + tool}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, advice := range map[string]string{"cat": "function allow", "no-such-program": "install", "tool": "//wake:allow path"} {
		if _, err := p.Find(name); err == nil || !strings.Contains(err.Error(), advice) ||
			errors.Is(err, fs.ErrPermission) != (name == "cat") {
			t.Errorf("%s: %v", name, err)
		}
	}

	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(dir, link); err != nil {
		t.Fatal(err)
	}
	if p, err = NewPolicy([]string{"sh"}, []string{link}); err != nil {
		t.Fatal(err)
	}
	for data, want := range map[string]string{
		dir + "/new/data": link, filepath.Dir(dir): link, dir + "2": "", "/bin/wakefs": "/bin",
	} {
		if got, err := p.Exposes(data); got != want || err != nil {
			t.Errorf("Exposes(%s) = %q, %v, want %q", data, got, err, want)
		}
	}
}
