package wrap

import (
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

func TestSettingsComeAlongAndKeysDoNot(t *testing.T) {
	t.Chdir(project(t, map[string]string{
		"job/a.sh": ". ~/.apprc\npython3 -c 'import matplotlib'\ngpg -s\ncat ~/.signer",
		".apprc":   "DB=$HOME/.local/share/app/db", ".local/share/app/db": "", ".config/matplotlib/matplotlibrc": "",
		".gnupg/secret": "", ".signer": "-----BEGIN PRIVATE KEY-----", ".jq": "",
	}) + "/job")

	o := options("sh", "a.sh", "{file}")
	f := compiled(t, o)
	if got := recorded(t, f, terminal.Copy); got != "~/.apprc ~/.config/matplotlib/matplotlibrc ~/.local/share/app/db" {
		t.Errorf("it has copies of %s", got)
	}
	if !slices.EqualFunc(f.Warnings, []string{"~/.signer", "~/.gnupg"}, strings.Contains) {
		t.Errorf("%q", f.Warnings)
	}

	o.With, o.Without = []string{"~/.gnupg"}, []string{"~/.signer"}
	f = compiled(t, o)
	if f.Warnings != nil || !strings.Contains(recorded(t, f, terminal.Copy), "~/.gnupg/secret") {
		t.Errorf("%q\n%s", f.Warnings, f.Files[f.Record])
	}
}
