package host

import (
	"strings"
	"testing"
)

func TestIsBookkeeping(t *testing.T) {
	sum := strings.Repeat("9f", 32)
	for text, want := range map[string]bool{
		"":                                   true,
		"17\n":                               true,
		`{"next": 17}`:                       true,
		sum + "  -\n" + sum + "  a b.pdf\n":  true,
		"/in/a\nmy scan.pdf\n":               true,
		`{"seen": ["a.csv", "` + sum + `"]}`: true,
		`{"a.csv": true, "b.csv": true}`:     true,
		"salary 5200\n":                      false,
		"a.csv,5200\n":                       false,
		"1\n2\n3\n4\n5\n":                    false,
		"52.5\n":                             false,
		`{"name": "Ada"}`:                    false,
		`{"Ada": 5200}`:                      false,
		`[1, 2, 3, 4, 5]`:                    false,
		"SQLite format 3\x00":                false,
	} {
		if got := isBookkeeping([]byte(text)); got != want {
			t.Errorf("%q: %v", text, got)
		}
	}
}
