package wrap

import (
	"strings"
	"testing"
)

func TestKeptNames(t *testing.T) {
	for _, tt := range []struct{ name, text, want string }{
		{"a.sh", "# see old.csv\necho 1 >counter.txt # not notes.txt\necho >>$(date +%F).log", "counter.txt *.log"},
		{"a.sh", `echo "#" >~/.number; . ./lib.sh`, ".number"},
		{"a.py", "import os.path\nopen(f'{day}.csv'); open('all.db')  # 'x.ini'\nopen(stem + '.tmp')", "*.csv all.db *.tmp"},
		{"a.py", `open(f'{a.o}/sales-{datetime.date.today():%Y}.xlsx'); load('job.steps.' + name)`, "*.xlsx"},
		{"a.sh", `jq '[.key,.value]' >"${1##*/}.verdict"; mail ada@example.com; db ".import x"`, "*.verdict"},
		{"a.sh", `echo >"$2/$(basename "$1" .json).csv"`, "*.csv"},
	} {
		f := wrapped(t, tt.name, map[string]string{tt.name: tt.text})
		if got := strings.Join(f.Keeps, " "); got != tt.want {
			t.Errorf("%s\nkeeps %s", tt.text, got)
		}
	}
}
