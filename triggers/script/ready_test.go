package script

import (
	"reflect"
	"strings"
	"testing"
)

func specOf(t *testing.T, source string) *Spec {
	t.Helper()
	spec, err := Parse("s", one(source))
	if err != nil {
		t.Fatal(err)
	}
	return spec
}

func TestReadyRule(t *testing.T) {
	want := specOf(t, "//wake:on arrive,folder,remove /in/* !/in/x !temporary"+body).Rules[0]
	want.Ready = true
	for _, text := range []string{"ready,remove /in/* !/in/x", "folder,ready,remove /in/* !/in/x !temporary"} {
		words := SplitRule(text)
		got, err := ParseRule(words[0], words[1:])
		if err != nil || !reflect.DeepEqual(*got, want) {
			t.Errorf("%s: %+v, %v", text, got, err)
		}
	}

	wantError(t, "//wake:on ready,arrive /*"+body, "s.go:1:11: list either ready")
	wantError(t, "//wake:on arrive,ready /*"+body, "s.go:1:11: list either ready")
	wantError(t, "//wake:on ready,ready /*"+body, `s.go:1:11: event "ready" is listed twice`)
}

func TestWantsReady(t *testing.T) {
	const mixed = "//wake:on ready /in/*\n//wake:on arrive /in/*.exe"
	for _, c := range []struct {
		rules, path string
		want        bool
	}{
		{"//wake:on arrive /in/*", "/in/a", false},
		{"//wake:on remove /in/*", "/in/a", false},
		{"//wake:on ready /in/*", "/in/a", true},
		{"//wake:on ready /in/*\n//wake:on remove /**", "/other/a", true},
		{mixed, "/in/a", true},
		{mixed, "/in/a.exe", false},
		{mixed, "/other/a", false},
	} {
		if got := specOf(t, c.rules+body).WantsReady(c.path); got != c.want {
			t.Errorf("%q for %s: %v", c.rules, c.path, got)
		}
	}
}

func TestNeedsOf(t *testing.T) {
	for _, c := range []struct{ globs, needs, path, want string }{
		{"/in/*_R1.fq", "{stem}_R2.fq", "/in/a_R1.fq", "/in/a_R2.fq"},
		{"/in/*_R1.fq", "{stem}_R2.fq", "/old/a_R1.fq", "/old/a_R2.fq"},
		{"/in/**/*.{shp,SHP}", "{stem}.dbf\n//wake:needs {stem}.shx", "/in/x/a.b.SHP", "/in/x/a.b.dbf|/in/x/a.b.shx"},
		{"/in/*.{gz,tar.gz}", "{stem}.sig", "/in/ä.tar.gz", "/in/ä.sig"},
		{"/in/{*_R1,*_1}.f[aq]", "{stem}.txt", "/in/a_R1.fq", "/in/a.txt"},
		{"/in/{*_R1,*_1}.f[aq]", "{stem}.txt", "/in/a_1.fa", "/in/a.txt"},
		{"/a/*_1.fq /b/*.fq", "{stem}.txt", "/b/x_1.fq", "/b/x_1.txt"},
		{"/in/*_*,1.fq", "{stem}.txt", "/in/a_b,1.fq", "/in/a_b.txt"},
		{"/in/**", "{stem}.xmp {name}.md5", "/in/a.jpg", "/in/a.xmp|/in/a.jpg.md5"},
		{"/runs/*/done", ". data/", "/runs/1/done", "/runs/1|/runs/1/data"},
		{"/in/*.a", `"{stem} \[1].b"`, "/in/{name}.a", "/in/{name} [1].b"},
		{"/in/*.a", "{stem}", "/in/...a", "/in/...a"},
		{"/in/*.a\n//wake:on arrive /b/*", "{stem}.b", "/b/x.a", ""},
	} {
		spec := specOf(t, "//wake:on ready "+c.globs+"\n//wake:needs "+c.needs+body)
		if got := strings.Join(spec.NeedsOf(c.path), "|"); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestNeedsWithParameters(t *testing.T) {
	spec := specOf(t, "//wake:on ready /*.a\n//wake:needs {stem}${Ending}\n//wake:needs ${More}"+body+
		"\n//wake:param\nvar Ending = \" [1].b\"\n//wake:param\nvar More = \"\"\n")
	if got := strings.Join(spec.NeedsOf("/x.a"), "|"); got != "/x [1].b" {
		t.Error(got)
	}
}

func TestRefusedNeeds(t *testing.T) {
	for need, want := range map[string]string{
		"*.dbf": "is a glob", "{base}.dbf": "has an unknown placeholder", "{stem}.{a,b}": "has an unknown placeholder",
		"/in/a": "starts with /", "a/../../b": "leaves the folder", "!a": "is an exclusion",
	} {
		wantError(t, "//wake:on ready /*\n//wake:needs "+need+body, `s.go:2:14: "`+need+`" `+want)
	}
	wantError(t, "//wake:on ready /*\n//wake:needs"+body, "s.go:2:1: usage: //wake:needs")
	wantError(t, "//wake:on arrive /*\n//wake:needs a"+body, "s.go:2:1: //wake:needs applies to rules with ready")
}
