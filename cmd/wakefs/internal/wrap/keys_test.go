package wrap

import (
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

func TestKeyIsCopiedOnlyIfWithNamesIt(t *testing.T) {
	const key = "-----BEGIN OPENSSH PRIVATE KEY-----\nsecret"
	for _, tt := range []struct {
		script, argument, with string
		refusal, copied        string
	}{
		{script: `ssh-keygen -yf "id_rsa"`, refusal: "--without id_rsa"},
		{argument: "id_rsa", refusal: "--without id_rsa"},
		{script: `ssh-keygen -yf "id_rsa"`, with: "id_rsa", copied: "id_rsa"},
		{script: "cat text/* binary/*"},
		{with: "."},
		{with: "text"},
		{script: "cat binary/*", with: "binary/a.p12", copied: "binary/a.p12"},
		{script: `grep -e "-----BEGIN PRIVATE KEY" "$1"`},
	} {
		t.Chdir(project(t, map[string]string{
			"job/a.sh": tt.script, "job/id_rsa": key, "job/text/key": key, "job/text/a": "a", "job/binary/a.p12": "\xff", "job/binary/a": "\xff",
		}) + "/job")
		o := options(strings.Fields("sh a.sh {file} " + tt.argument)...)
		o.With = strings.Fields(tt.with)
		if got := strings.Join(waivers(t, o), " "); got != tt.refusal {
			t.Errorf("%+v is refused with %q", tt, got)
		}
		if tt.refusal != "" {
			continue
		}

		f := compiled(t, o)
		copies, leftOut := strings.Fields(recorded(t, f, terminal.Copy)), strings.Fields(recorded(t, f, terminal.LeftOut))
		for _, name := range []string{"id_rsa", "text/key", "binary/a.p12"} {
			isCopied := f.Files[name] != "" || slices.Contains(copies, "./"+name)
			if isCopied != (name == tt.copied) || isCopied == slices.Contains(leftOut, "./"+name) {
				t.Errorf("%+v: %s is copied: %v; left out are %q", tt, name, isCopied, leftOut)
			}
		}
	}
}
