package trial

import (
	"testing"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A sample is placed where it wakes the script, under its own name if possible.
func TestPlaceFor(t *testing.T) {
	for _, tt := range []struct{ on, name, want string }{
		{"arrive /inbox/**/*.txt", "a.txt", "/inbox/a.txt"},
		{"arrive /inbox/** !temporary", "a.tmp", "/inbox/a"},
		{"arrive /instruments/*/*/*.csv", "t.csv", "/instruments/x/x/t.csv"},
		{"arrive /instruments/*/*/*.csv", "t.png", "/instruments/x/x/t.csv"},
		{"arrive /a/*.csv /b/*.png", "t.png", "/b/t.png"},
		{"arrive /a/{in,out/[x-z]}/2026-??-*.{csv,CSV}", "t.CSV", "/a/in/2026-xx-t.csv"},
		{"arrive /a/{in,out}/*.{csv,CSV}", "t.CSV", "/a/in/t.CSV"},
		{"arrive /a/[!x]/\\{b\\}/*", "t", "/a/0/{b}/t"},
		{"arrive /etc/motd", "t", "/etc/motd"},
		{"arrive /a/**/b", "t", "/a/b"},
		{"arrive /**", ".profile", "/.profile"},
		{"arrive /x/*.log{,.[0-9]*}", "web.log", "/x/web.log"},
		{"arrive /x/*.{a,{b,c}d}", "t.cd", "/x/t.cd"},
	} {
		prog, err := script.Compile("f", map[string]string{"f.go": "//wake:on close /other/*\n//wake:on " + tt.on +
			"\npackage f\n\nimport \"github.com/wakefs/wakefs/triggers/wake\"\n\nfunc Handle(*wake.Context, " +
			"wake.Event) error { return nil }\n"})
		if err != nil {
			t.Fatal(err)
		}
		if got := PlaceFor(prog, wake.Arrive, tt.name); got != tt.want || !prog.Spec.Wakes(wake.Arrive, got, "") {
			t.Errorf("%s for %s: %s, want %s", tt.on, tt.name, got, tt.want)
		}
	}
}
