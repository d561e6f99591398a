package wakerclone

import (
	"slices"
	"strings"
	"testing"
)

func TestFilter(t *testing.T) {
	all := strings.Fields(".profile .ssh/key $Recycle.Bin/a.csv .recycle/a.csv a.CSV b.xml c.tmp ._a.csv " +
		"old/d.csv run/.meta " + Aside + "/e.csv")
	for _, tt := range []struct {
		match, skip string
		moving      bool
		want        string
	}{
		{"", "", false, ".profile .ssh/key a.CSV b.xml old/d.csv run/.meta"},
		{"", "", true, "a.CSV b.xml old/d.csv run/.meta " + Aside + "/e.csv"},
		{"*.{csv,xml}", "OLD, e.*", true, "a.CSV b.xml"},
		{"*.tmp, .pro*, old/*", "", true, ".profile c.tmp old/d.csv"},
	} {
		f, err := NewFilter("data", tt.match, tt.skip, tt.moving)
		if err != nil {
			t.Fatal(err)
		}
		got := slices.DeleteFunc(slices.Clone(all), func(name string) bool {
			return len(f.withoutSkippedFolders([]File{{Name: name}})) == 0 || !f.Takes(name)
		})
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%+v takes %q", tt, got)
		}
	}
}

func TestGlobsWithoutEffectAreRefused(t *testing.T) {
	for _, glob := range []string{"[a", "*.a;*.b", "*.a *.b", "!*.a", "/old", "old/", `old\new`, "data/in/old"} {
		_, inMatch := NewFilter("data/in", glob, "", true)
		_, inSkip := NewFilter("data/in", "", glob, true)
		if inMatch == nil || inSkip == nil {
			t.Errorf("%s: %v, and %v", glob, inMatch, inSkip)
		}
	}
}
