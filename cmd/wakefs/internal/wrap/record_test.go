package wrap

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

func TestRecordOfHome(t *testing.T) {
	files := map[string]string{
		"job/a.py":  "open(Path.home() / '.config' / 'app' / 'rc'); open(expanduser('~/Documents/new.txt'))",
		"job/b.ini": "", ".config/app/rc": "", ".config/app/other": "", ".gitconfig": "", ".toolrc": "", ".bash_history": "",
		"Documents/letter": "", ".ssh/key": "", ".cache/x": "", ".m2/settings.xml": "",
	}
	for i := range smallFolder {
		files[fmt.Sprint(".config/browser/", i)] = ""
	}
	t.Chdir(project(t, files) + "/job")

	o := options("python3", "a.py", "{file}")
	o.With, o.Without = []string{"~/.gitconfig"}, []string{"*.ini", "~/.toolrc"}
	f := compiled(t, o)
	for kind, want := range map[terminal.Kind]string{
		terminal.Copy:          "~/.config/app/rc ~/.gitconfig",
		terminal.LeftOut:       "~/.config/app/other ~/.m2/settings.xml ~/.ssh/key ~/Documents/letter",
		terminal.LeftOutFolder: "~/.config/browser",
		terminal.Link:          "~/job",
	} {
		if got := recorded(t, f, kind); got != want {
			t.Errorf("%s: %s", kind, got)
		}
	}
}

func TestFolderWithTooManyNames(t *testing.T) {
	files := map[string]string{}
	for i := range 5000 {
		files[fmt.Sprint(strings.Repeat("x", 200), i, ".csv")] = ""
	}
	project(t, files)
	t.Setenv("HOME", "")

	o := options("cat", "{file}")
	if _, err := New(o); err == nil || !strings.Contains(err.Error(), "--without") {
		t.Errorf("the error is %v", err)
	}
	o.Without = []string{"*.csv"}
	compiled(t, o)
}

func TestCopiedZoneHasItsName(t *testing.T) {
	rules, err := os.ReadFile(zones + "/Asia/Tokyo")
	if err != nil {
		t.Skip("needs tzdata")
	}
	dir := project(t, map[string]string{"localtime": string(rules)})
	t.Setenv("TZ", ":"+dir+"/localtime")

	if source := compiled(t, options("cat", "{file}")).Files["f.go"]; !strings.Contains(source, `Zone = "Asia/Tokyo"`) {
		t.Error(source)
	}
}
