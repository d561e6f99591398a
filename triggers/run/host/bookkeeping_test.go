package host

import (
	"strings"
	"testing"
)

func TestCallProvesItsBookkeeping(t *testing.T) {
	sum := strings.Repeat("9f", 32)
	long := strings.Repeat("/in/x.csv\n", maxExamined)
	for _, tt := range []struct {
		read, left string
		want       bool
	}{
		{"17\n", "18\n", true},
		{`{"next": 17}`, `{"next": 18}`, true},
		{sum + "  -\n", sum + "  -\n", true},
		{sum + "  a b.pdf\n", sum + "  a b.pdf\n" + sum + "  /in/b.csv\n", true},
		{"/in/a\nmy scan.pdf\n", "/in/a\nmy scan.pdf\nb.csv\n", true},
		{"b.csv\nc.csv\n", "b.csv\nc.csv\n", true},
		{`{"seen": ["a.csv", "` + sum + `"]}`, `{"seen": ["a.csv", "` + sum + `", "b.csv"]}`, true},
		{`{"a.csv": true}`, `{"a.csv": true, "b.csv": true}`, true},
		{long, long + "/in/b.csv\n", true},
		{long, "/in/b.csv\n" + long, true},

		{"5200\n", "5230\n", false},
		{"5200\n", "5200\n", false},
		{`{"count": 3, "highest": 5200}`, `{"count": 4, "highest": 5200}`, false},
		{"ada@example.org\n", "ada@example.org\nbob@example.org\n", false},
		{"ada@example.org\n", "ada@example.org\n", false},
		{`{"a.csv": "ada@example.org"}`, `{"a.csv": "ada@example.org", "b.csv": "ada@example.org"}`, false},
		{"salary 5200\n", "b.csv\n", false},
		{"a.csv,5200\n", "b.csv\n", false},
		{"1\n2\n3\n4\n5\n", "2\n3\n4\n5\n6\n", false},
		{"52.5\n", "53.5\n", false},
		{`{"name": "Ada"}`, `{"name": "Ada"}`, false},
		{`{"Ada": 5200}`, `{"Ada": 5201}`, false},
		{"SQLite format 3\x00", "", false},
	} {
		read := parseBookkeeping([]byte(tt.read))
		if got := read != nil && read.isContinuedBy([]byte(tt.left), []string{"/in/b.csv"}); got != tt.want {
			t.Errorf("%.80q, then %.80q: %v", tt.read, tt.left, got)
		}
	}
}
