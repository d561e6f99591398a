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
		{"data/*.xml, data/*.tmp", "", true, "b.xml c.tmp"},
		{"*/*.csv", "*/*.xml", false, "old/d.csv"},
		{"*.xml", "*/*.xml", false, "b.xml"},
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

// A move would delete what such a glob has missed.
func TestSkipMayIncludeTheFolder(t *testing.T) {
	for _, glob := range []string{
		"keep", "scans/keep", "Archive/scans/keep", "**/archive/scans/keep", "**/scans/keep/*", "*/keep",
		"srv/archive/scans/keep",
	} {
		f, err := NewFilter("archive/Scans", "", glob, true)
		if err != nil {
			t.Fatal(err)
		}
		if f.Takes("keep/a.pdf") || f.Takes(Aside+"/keep/a.pdf") || !f.Takes("a.pdf") || !f.Takes("other/a.pdf") {
			t.Errorf("%s became %q", glob, f.skip)
		}
	}
}

func TestGlobsWithoutEffectAreRefused(t *testing.T) {
	for _, glob := range []string{"[a", "*.a;*.b", "*.a *.b", "!*.a", "/old", "old/", `old\new`} {
		_, inMatch := NewFilter("data/in", glob, "", true)
		_, inSkip := NewFilter("data/in", "", glob, true)
		if inMatch == nil || inSkip == nil {
			t.Errorf("%s: %v, and %v", glob, inMatch, inSkip)
		}
	}
}
