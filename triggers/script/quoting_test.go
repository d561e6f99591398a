package script

import (
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
)

func TestGlobsWithSpaces(t *testing.T) {
	for _, globs := range []string{
		`"/Scanned Documents/**/*.pdf" !"/Scanned Documents/Old Ones/**"`,
		`'/Scanned Documents/**/*.pdf' "!/Scanned Documents/Old Ones/**"`,
		`"/Scanned Documents"/**/*.pdf !temporary !/*/Old\ Ones/**`,
		`/Scanned\ Documents/**/*.pdf !/Scanned\ Documents/Old\ Ones/**`,
	} {
		spec, err := Parse("s", one("//wake:on arrive "+globs+"\n//wake:allow read \"/Scanned Documents\""+body))
		if err != nil {
			t.Fatalf("%s: %v", globs, err)
		}
		if !spec.Wakes(wake.Arrive, "/Scanned Documents/a.pdf", "") || spec.Wakes(wake.Arrive, "/Scanned Documents/Old Ones/a.pdf", "") {
			t.Errorf("%s: %q", globs, spec.Rules[0].Globs)
		}

		rule := spec.Rules[0]
		again, err := ParseRule("arrive", SplitRule(GlobsText(rule.Globs, rule.Exclude)))
		if err != nil || !slices.Equal(again.Globs, rule.Globs) || !slices.Equal(again.Exclude, rule.Exclude) {
			t.Errorf("%s is shown as %s: %v", globs, GlobsText(rule.Globs, rule.Exclude), err)
		}
	}
}

func withNotes(directives string) map[string]string {
	return map[string]string{"s.go": "//wake:every @daily\n" + directives + body, "my notes.txt": ""}
}

func TestPathsWithSpaces(t *testing.T) {
	files := withNotes(`//wake:allow read "/a \"b\"" /c\ d
//wake:allow write '/e f/'
//wake:allow run "/My Tools/convert" gs
//wake:files "my notes.txt"`)
	spec, err := Parse("s", files)
	if err != nil {
		t.Fatal(err)
	}
	got := slices.Concat(spec.Read, spec.Write, spec.Run, spec.Files, CompanionsOf([]byte(files["s.go"])).Globs)
	want := []string{`/a "b"`, "/c d", "/e f", "/My Tools/convert", "gs", "my notes.txt", "my notes.txt"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAdviceForUnquotedSpaces(t *testing.T) {
	for directive, want := range map[string]string{
		"on arrive /My Scanned Documents/*.pdf /b/*":   `write "/My Scanned Documents/*.pdf"`,
		`on arrive /"Scanned Documents"/*.pdf`:         `write "/Scanned Documents/*.pdf"`,
		"on arrive /in/** !/in/Old Ones/** !temporary": `write !"/in/Old Ones/**"`,
		"allow write /out /Scanned Documents":          `write "/Scanned Documents"`,
		"allow run gs /My Tools/convert":               `write "/My Tools/convert"`,
		"files my notes.txt":                           `write "my notes.txt"`,
		`on arrive "/Scanned Documents/*`:              "the closing quote is missing",
		"on arrive /in/*.pdf *.jpg":                    `did you mean "/*.jpg"?`,
		"on arrive \"/a b/*\"\n//wake:allow read /c":   `add //wake:allow read "/a b"`,
	} {
		_, err := Parse("s", withNotes("//wake:"+directive))
		if err == nil || !strings.HasSuffix(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v", directive, err)
		}
	}
}

// Quotes and backslashes that release 0.5.0 accepted keep their meaning.
func TestReleasedQuotes(t *testing.T) {
	spec, err := Parse("s", one(`//wake:on arrive /it's/* /5"/* /7"/* /a\\ /b\*
//wake:allow read / /a\ /b\\ /it's`+body))
	if err != nil {
		t.Fatal(err)
	}
	got := slices.Concat(spec.Rules[0].Globs, spec.Read)
	if want := []string{"/it's/*", `/5"/*`, `/7"/*`, `/a\\`, `/b\*`, "/", `/a\`, `/b\\`, "/it's"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
