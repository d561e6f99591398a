package admin

import (
	"strings"
	"testing"
)

// TestDiffLines inserts and removes a line at each place of a text: the diff has that line and no
// other.
func TestDiffLines(t *testing.T) {
	const text = "package main\n\nfunc Handle() error {\n\tc.Log(1)\n\treturn nil\n}\n"
	lines := strings.SplitAfter(text, "\n")
	for i := range lines {
		for _, line := range []string{"\tc.Log(2)\n", "}\n", "\n"} {
			longer := strings.Join(lines[:i], "") + line + strings.Join(lines[i:], "")
			for sign, texts := range map[string][2]string{"+": {text, longer}, "-": {longer, text}} {
				got, err := diffLines("a", "b", texts[0], texts[1])
				_, hunks, _ := strings.Cut("\n"+got, "\n+++ b\n")
				changed := ""
				for l := range strings.Lines(hunks) {
					if l[0] == '+' || l[0] == '-' {
						changed += l
					}
				}
				if err != nil || changed != sign+line {
					t.Errorf("%q at line %d: %v\n%s", sign+line, i+1, err, got)
				}
			}
		}
	}
	if got, err := diffLines("a", "b", text, text); got != "" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
	if got, err := diffLines("a", "b", "x\ny", "x\ny\nz\n"); err != nil ||
		!strings.HasSuffix(got, " x\n-y\n\\ No newline at end of file\n+y\n+z\n") {
		t.Errorf("%q, %v", got, err)
	}
}
