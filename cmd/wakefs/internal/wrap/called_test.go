package wrap

import (
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

func TestCalledProgramsNeedNoGrant(t *testing.T) {
	const text = "x=$(extract a | perl -p | sort | absent)\n# git\ngit=1; echo ${git} $((git + 1))"
	dir := project(t, map[string]string{"a.sh": text, "bin/extract": "#!/bin/sh\n"})
	t.Setenv("PATH", dir+"/bin:/usr/bin:/bin")

	source := compiled(t, options("bash", "a.sh", "{file}")).Files["f.go"]
	if !strings.Contains(source, "//wake:allow run bash\n//wake:allow path "+dir+"/bin\n") {
		t.Error(source)
	}
}

func TestProgramsOfTheTerminalAreRecorded(t *testing.T) {
	dir := project(t, map[string]string{"a.sh": "true", "bin/extract": "#!/bin/sh\n"})
	t.Setenv("PATH", dir+"/bin:/usr/bin:/bin")

	r, err := terminal.Parse(compiled(t, options("sh", "a.sh", "{file}")).Files[namesFile("f")])
	if err != nil || !r.HasProgram("extract") || r.HasProgram("extr") {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestProgramsThatOtherLanguagesStart(t *testing.T) {
	for _, tt := range []struct {
		name, text string
		starts     bool
	}{
		{"a.pl", "$n = `tool \"$f\"`;", true},
		{"a.pl", `qx{cat $f | tool};`, true},
		{"a.pl", `qx/tool $f/;`, true},
		{"a.pl", `system "tool", $f;`, true},
		{"a.pl", `open(F, "tool $f |");`, true},
		{"a.pl", `open F, "| tool";`, true},
		{"a.pl", `open(my $h, '-|', 'tool', $f);`, true},
		{"a.awk", `{ system("cat a | tool") }`, true},
		{"a.awk", `{ print $1 | "tool" }`, true},
		{"a.awk", `{ "tool " $1 | getline n }`, true},
		{"a.js", "execSync(`cat ${f} | tool`)", true},
		{"a.rb", `%x(tool #{f})`, true},
		{"a.rb", `Open3.capture2("tool", f)`, true},
		{"a.php", `shell_exec("tool $f");`, true},
		{"a.php", `exec("tool $f");`, true},
		{"a.R", `read.csv(pipe(paste("tool", f)))`, true},
		{"a.py", `subprocess.run(f"cat {f} | tool", shell=True)`, true},
		{"a.js", "console.log(`tool ${f}`)", false},
		{"a.pl", `print $name || "tool";`, false},
	} {
		dir := project(t, map[string]string{tt.name: tt.text, "bin/tool": "#!/bin/sh\n"})
		t.Setenv("PATH", dir+"/bin:/usr/bin:/bin")

		source := compiled(t, options("cat", tt.name, "{file}")).Files["f.go"]
		if slices.Contains(strings.Fields(source), dir+"/bin") != tt.starts {
			t.Errorf("%s gives\n%s", tt.text, source)
		}
	}
}

func TestProgramsThatAShellStarts(t *testing.T) {
	for text, starts := range map[string]bool{
		`echo "now; xz it" | cat`:                         false,
		"cat <<E\nxz a\nE":                                false,
		`xz() { :; }; xz`:                                 false,
		`case $1 in *.a) xz "$1" ;; esac`:                 true,
		`find . -exec sh -c 'xz "$1"' sh {} +`:            true,
		`Z=${Z:-xz}; echo a | $Z`:                         true,
		`Z=${Z:-xz} N=1; echo a | $Z`:                     true,
		`Z=xz; echo a | $Z`:                               true,
		"# \xf6\nxz a":                                    true,
		"n=$((cd /; ls) | wc -l)\nxz a":                   true,
		"f() {\nif x=$((cd /; xz a) | wc); then :; fi\n}": true,
		"cat <<E\nxz a\nE\nn=$((cd /; ls) | wc -l)":       false,
		"xz a; exit\n\x00(\xff":                           true,
		`d=xz; mv a ${d}ip`:                               false,
		`tar -czf a.tgz June; echo a.xz`:                  false,
	} {
		dir := project(t, map[string]string{"a.sh": text, "bin/xz": "#!/bin/sh\n"})
		t.Setenv("PATH", dir+"/bin:/usr/bin:/bin")

		source := compiled(t, options("sh", "a.sh", "{file}")).Files["f.go"]
		if slices.Contains(strings.Fields(source), dir+"/bin") != starts {
			t.Errorf("%s gives\n%s", text, source)
		}
	}
}
