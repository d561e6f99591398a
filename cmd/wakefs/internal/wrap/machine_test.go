package wrap

import (
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// waivers returns the flags with which a refusal says that things are not needed.
func waivers(t *testing.T, o Options) []string {
	t.Helper()
	_, err := New(o)
	if _, isRefusal := errors.AsType[*UsageError](err); err != nil && !isRefusal {
		t.Fatal(err)
	}
	if err == nil {
		return nil
	}
	return captured(regexp.MustCompile(`not needed: (.*)`), err.Error())
}

func TestDifferencesAreRefused(t *testing.T) {
	for _, name := range []string{"VAT", "NAME", "TERM"} {
		t.Setenv(name, "19")
	}

	const count, network = "--without /tmp/job.count", "--without-network"
	for _, tt := range []struct{ name, text, want string }{
		{"a.sh", "cat /etc/passwd\ncurl -u $VAT $UNSET >/out/a 2>/dev/null <~/list", "--without /etc/passwd, --without-env VAT, " + network},

		{"a.sh", `echo $((100 + VAT))`, "--without-env VAT"},
		{"a.sh", `VAT=${VAT:-0}; export NAME; echo $NAME`, "--without-env VAT, --without-env NAME"},
		{"a.py", `os.environ.get("VAT", 0)`, "--without-env VAT"},
		{"a.sh", `for NAME in a; do echo $NAME $TERM; done; read -r VAT; echo $VAT`, ""},
		{"a.sh", `NAME=; VAT=""; echo $NAME $VAT`, ""},
		{"a.sh", `awk '{ print ENVIRON["VAT"] }' "$1"; printenv NAME`, "--without-env NAME, --without-env VAT"},
		{"a.sh", `case "$1" in *.x) VAT=0 ;; esac; [ -f a ] && NAME=a; echo $VAT $NAME`, "--without-env VAT, --without-env NAME"},
		{"a.sh", `if [ -f a ]; then VAT=0; echo $VAT; fi; NAME=a && echo $NAME`, ""},
		{"a.py", "def setting(n): return os.environ.get(n)\nsetting('VAT')", "--without-env VAT"},
		{"a.py", `print(row["VAT"])`, ""},

		{"a.sh", `retry curl "$1"`, network},
		{"a.sh", `scp "$1" box:`, network},
		{"a.sh", `rsync "$1" rsync://box/in/`, network},
		{"a.sh", `rsync -a "$1" "$2"`, ""},
		{"a.sh", `C="/usr/bin/wget -q"; $C a`, network},
		{"a.py", `subprocess.run(["curl", url])`, network},
		{"a.py", "import os, requests", network},
		{"a.sh", `echo "get it with curl or wget"`, ""},
		{"a.py", `print("curl is not needed"); curl = 1`, ""},

		{"a.sh", `[ ! -f /etc/no-such.conf ] || . /etc/no-such.conf; D=/opt/no-such; ls /no/such/x /etc/fonts/a`, ""},
		{"a.sh", "U='usage:\n job /tmp/a.pdf'; echo \"$U\" >&2; echo 'see /etc/passwd'; cat <<E\ncurl -O /tmp/b.pdf\nE", ""},
		{"a.sh", "C='import os\nopen(\"/etc/passwd\")'; python3 -c \"$C\"", "--without /etc/passwd"},
		{"a.sh", `echo 'cat /etc/passwd' | sh`, "--without /etc/passwd"},
		{"a.sh", "cat >job <<E\ncat /etc/passwd\nE", "--without /etc/passwd"},
		{"a.sh", `cp "$1" /opt/no-such`, "--without /opt/no-such"},
		{"a.py", `open("/var/log/no-such.log", "a")`, "--without /var/log/no-such.log"},

		{"a.sh", "cat /tmp/job.count /tmp/part$$ /tmp/a.lock /var/lock/a; mktemp /tmp/a.XXXX", count},
		{"a.sh", `S=${TMPDIR:-/tmp}/job.count; echo >>"$S"`, count},
		{"a.sh", `echo >>"$TMPDIR"/job.count`, count},
		{"a.sh", "D=/tmp\nE=$D/job\necho >>${E}/job.count", "--without /tmp/job/job.count"},
		{"a.sh", `echo >>/dev/shm/job.count`, "--without /dev/shm/job.count"},
		{"a.sh", `echo >>/var/tmp/job.count`, "--without /var/tmp/job.count"},
		{"a.py", `open(os.path.join(tempfile.gettempdir(), "job.count"), "a")`, count},
		{"a.py", `f = Path('/tmp') / 'job.count'`, count},
		{"a.js", `path.join(os.tmpdir(), 'job.count')`, count},
		{"a.sh", `cp $(mktemp) /tmp/job.count`, count},
		{"a.sh", `S=/tmp/job.count; echo $(($(cat $S) + 1)) >$S`, count},
		{"a.sh", `S=/tmp/job.count; [ -f $S ] || echo 0 >$S; cat $S`, count},
		{"a.sh", `S=/tmp/job.count; save() { echo $n >$S; }; n=$(cat $S); save`, count},
		{"a.sh", `S=/tmp/job.count; case $1 in reset) rm $S ;; esac; echo >>$S; wc -l $S`, count},
		{"a.sh", `grep -q "$1" /tmp/seen.log || echo "$1" >>/tmp/seen.log`, "--without /tmp/seen.log"},
		{"a.sh", `S=/tmp/job.count; sort "$1" >$S; wc -l $S; echo >>/tmp/a.log; date | tee -a /tmp/a.log`, ""},
		{"a.sh", `for f; do convert $f /tmp/a.png; ocr /tmp/a.png; rm -f /tmp/a.png; done`, ""},
		{"a.sh", `mkdir /tmp/work; convert "$1" /tmp/work/a.png; rm -r /tmp/work`, ""},
		{"a.sh", `D=$(mktemp -d /var/tmp/x.XXXX); E=$(mktemp -dp /tmp); F=/tmp/x.$$; echo >$D/a >$E/a >$F/a >$TMPDIR/$1`, ""},
		{"a.py", "d = mkdtemp(dir='/tmp')\nopen(d + '/a'); open('/tmp/a' + n); open('out/tmp/a')", ""},

		{"a.sh", "# Gr\xf6\xdfe\necho $VAT", "--without-env VAT"},
		{"a.sh", "if true; then\nn=\"$((cd /; curl a) | wc -l)\"\nfi\necho $VAT", "--without-env VAT, " + network},
	} {
		project(t, map[string]string{tt.name: tt.text})
		o := options()
		o.Script = tt.name
		flags := waivers(t, o)
		if got := strings.Join(flags, ", "); got != tt.want {
			t.Errorf("%s\nis refused with %q", tt.text, got)
		}

		for _, flag := range flags {
			switch name, value, _ := strings.Cut(flag, " "); name {
			case "--without":
				o.Without = append(o.Without, value)
			case "--without-env":
				o.WithoutEnv = append(o.WithoutEnv, value)
			default:
				o.WithoutNetwork = true
			}
		}
		if f := compiled(t, o); f.Warnings != nil || slices.Contains(f.Keeps, "job.count") {
			t.Errorf("%s\nkeeps %q, with the warnings %q", tt.text, f.Keeps, f.Warnings)
		}
	}
}

func TestFlagsSupplyWhatDiffers(t *testing.T) {
	t.Setenv("VAT", "19")
	t.Setenv("TOKEN", "x")
	table := t.TempDir()
	project(t, map[string]string{"a.sh": "curl -u $TOKEN $VAT; ls " + table})

	o := options("sh", "a.sh", "{file}", "/tables/{stem}.csv")
	if flags := waivers(t, o); len(flags) != 5 || flags[0] != "--without /tables" {
		t.Errorf("%q", flags)
	}
	o.Env, o.Secrets, o.Servers, o.With, o.Read = []string{"VAT"}, []string{"TOKEN"}, []string{"a:1"}, []string{table}, []string{"/tables"}
	compiled(t, o)
}

// Release 0.10.0 wrote such a function with warnings, and `function install` writes it again.
func TestFunctionOfRelease10IsWrittenAgain(t *testing.T) {
	project(t, map[string]string{"a.sh": "curl -E a.key", "a.key": "1"})
	o := options("sh", "a.sh")
	o.Every, o.WithoutNetwork, o.With = "@daily", true, []string{"a.key"}
	if _, err := compiled(t, o).Write(); err != nil {
		t.Fatal(err)
	}
	text, _ := readSmall("f/" + originFile)
	text = strings.NewReplacer(`"Format":2,`, `"Format":1,`, `"WithoutNetwork":true,`, "", `"With":["a.key"],`, "").Replace(text)
	if err := os.WriteFile("f/"+originFile, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	for range 2 {
		f := compiled(t, ReadOrigin("f").Options)
		_, err := f.Write()
		isAsBefore := f.Files["a.key"] == "1" && strings.Contains(f.Files["f.go"], "${Zone} ${In}/**/*")
		if err != nil || !isAsBefore || !strings.Contains(strings.Join(f.Warnings, " "), "uses the network") {
			t.Errorf("%v, %q\n%s", err, f.Warnings, f.Files["f.go"])
		}
	}
}
