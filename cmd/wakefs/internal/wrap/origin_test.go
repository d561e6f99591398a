package wrap

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestOriginNoticesEdits(t *testing.T) {
	for _, tt := range []struct {
		edit          string
		scripts, data []string
		repeats       bool
	}{
		{edit: "touch a.sh; rm n.txt", repeats: true},
		{edit: "echo >>a.sh; echo >>n.txt", scripts: []string{"a.sh"}, data: []string{"n.txt"}, repeats: true},
		{edit: "echo >>a.sh; cp a.sh f", repeats: true},
		{edit: "chmod 666 f/.origin"},
		{edit: "mv f g; cp -a g f"},
	} {
		project(t, map[string]string{"a.sh": "cat n.txt", "n.txt": "1"})
		if _, err := compiled(t, options("sh", "a.sh", "{file}")).Write(); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command("sh", "-ec", tt.edit).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}

		origin := ReadOrigin("f")
		scripts, data := origin.Changed()
		err := origin.Repeat(func(Options) error { return nil })
		if !slices.Equal(scripts, tt.scripts) || !slices.Equal(data, tt.data) || (err == nil) != tt.repeats {
			t.Errorf("after %s: %q, %q, %v", tt.edit, scripts, data, err)
		}
	}
}

func TestOriginWithReplacedBytesIsNotRepeated(t *testing.T) {
	for word, repeats := range map[string]bool{"\xff": false, "\ufffd": true} {
		project(t, map[string]string{"a.sh": "cat $1"})
		if _, err := compiled(t, options("sh", "a.sh", "{file}", word)).Write(); err != nil {
			t.Fatal(err)
		}
		if err := ReadOrigin("f").Repeat(func(Options) error { return nil }); (err == nil) != repeats {
			t.Errorf("with the argument %q: %v", word, err)
		}
	}
}

func TestOriginNoticesAddedFiles(t *testing.T) {
	for _, tt := range []struct {
		edit  string
		names []string
		fails bool
	}{
		{edit: "touch notes.txt"},
		{edit: "touch rules/2 b.tmpl", names: []string{"b.tmpl", "rules/2"}},
		{edit: "rm rules/1", names: []string{"rules/1"}},
		{edit: "rm -r a.sh rules"},
		{edit: "chmod 666 f/.origin"},
		{edit: "chmod 666 f/.origin; touch rules/2", fails: true},
	} {
		project(t, map[string]string{"a.sh": "cat rules/* *.tmpl", "rules/1": ""})
		if _, err := compiled(t, options("sh", "a.sh", "{file}")).Write(); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command("sh", "-ec", tt.edit).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}

		names, err := ReadOrigin("f").AddedOrRemoved()
		if !slices.Equal(names, tt.names) || (err != nil) != tt.fails {
			t.Errorf("after %s: %q, %v", tt.edit, names, err)
		}
	}
}

func TestOriginNoticesOtherNames(t *testing.T) {
	for edit, want := range map[string]bool{
		"echo 2 >>globex.conf; touch .bash_history":    false,
		"echo 1 >acme.conf":                            true,
		"echo 1 >empty.conf":                           true,
		"rm globex.conf":                               true,
		"mkdir -p .config/tool; touch .config/tool/rc": true,
	} {
		project(t, map[string]string{"a.sh": `cat "$k.conf"`, "globex.conf": "1", "empty.conf": ""})
		if _, err := compiled(t, options("sh", "a.sh", "{file}")).Write(); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command("sh", "-ec", edit).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}

		if got := ReadOrigin("f").HasOtherNames(); got != want {
			t.Errorf("after %s: %v", edit, got)
		}
	}
}

func TestFunctionOfAnEarlierReleaseKeepsItsPaths(t *testing.T) {
	project(t, map[string]string{"a.sh": "true"})
	if _, err := compiled(t, options("sh", "a.sh", "{file}")).Write(); err != nil {
		t.Fatal(err)
	}
	text, _ := readSmall("f/" + originFile)
	if err := os.WriteFile("f/"+originFile, []byte(strings.Replace(text, `"Format":2,`, "", 1)), 0o600); err != nil {
		t.Fatal(err)
	}

	for range 2 {
		f := compiled(t, ReadOrigin("f").Options)
		if _, err := f.Write(); err != nil || strings.Contains(f.Files[f.Record], "layout") {
			t.Errorf("%v\n%s", err, f.Files[f.Record])
		}
	}
}
