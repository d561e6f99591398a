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

func TestStateInTmpIsNamed(t *testing.T) {
	f := wrapped(t, "a.sh", map[string]string{"a.sh": "cat /tmp/number.seq /tmp/part$$ /tmp/a.lock /var/lock/a; mktemp /tmp/a.XXXX"})
	if len(f.Warnings) != 1 || !strings.Contains(f.Warnings[0], "/tmp/number.seq") {
		t.Errorf("%q", f.Warnings)
	}
}

func TestStateInTmpIsFollowed(t *testing.T) {
	for _, tt := range []struct{ name, text, want string }{
		{"a.sh", `S=${TMPDIR:-/tmp}/job.count; echo >>"$S"`, "/tmp/job.count"},
		{"a.sh", `echo >>"$TMPDIR"/job.count`, "/tmp/job.count"},
		{"a.sh", "D=/tmp\nE=$D/job\necho >>${E}/job.count", "/tmp/job/job.count"},
		{"a.sh", `echo >>/dev/shm/job.count`, "/dev/shm/job.count"},
		{"a.sh", `echo >>/var/tmp/job.count`, "/var/tmp/job.count"},
		{"a.py", `open(os.path.join(tempfile.gettempdir(), "job.count"), "a")`, "/tmp/job.count"},
		{"a.py", `f = Path('/tmp') / 'job.count'`, "/tmp/job.count"},
		{"a.js", `path.join(os.tmpdir(), 'job.count')`, "/tmp/job.count"},
		{"a.sh", `D=$(mktemp -d /var/tmp/x.XXXX); E=$(mktemp -dp /tmp); F=/tmp/x.$$; echo >$D/a >$E/a >$F/a >$TMPDIR/$1`, ""},
		{"a.py", "d = mkdtemp(dir=gettempdir())\nopen(d + '/a')", ""},
		{"a.sh", `cp $(mktemp) /tmp/job.count`, "/tmp/job.count"},
		{"a.py", "d = mkdtemp(dir='/tmp')\nopen(d + '/a'); open('/tmp/a' + n); open('out/tmp/a')", ""},
	} {
		f := wrapped(t, tt.name, map[string]string{tt.name: tt.text})
		isNamed := len(f.Warnings) == 1 && strings.Contains(f.Warnings[0], " names "+tt.want+", but each call begins")
		isQuiet := tt.want == "" && f.Warnings == nil
		if (!isNamed && !isQuiet) || strings.Contains(strings.Join(f.Keeps, " "), "job.count") {
			t.Errorf("%s\nkeeps %q, with the warnings %q", tt.text, f.Keeps, f.Warnings)
		}
	}
}
