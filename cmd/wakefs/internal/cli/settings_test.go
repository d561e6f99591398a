package cli

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// printSettings runs `wakefs up --print-config` with a settings file and flags.
func printSettings(t *testing.T, file string, flags ...string) (string, error) {
	t.Helper()
	if err := os.WriteFile("s.yaml", []byte(file), 0o644); err != nil {
		t.Fatal(err)
	}
	root := NewRoot()
	var out strings.Builder
	root.SetOut(&out)
	root.SetArgs(append([]string{"up", "--print-config", "--config", "s.yaml"}, flags...))
	err := root.Execute()
	return out.String(), err
}

// setLines returns the printed settings that are not commented out.
func setLines(printed string) (lines []string) {
	for line := range strings.Lines(printed) {
		if line != "\n" && !strings.HasPrefix(line, "#") {
			lines = append(lines, strings.TrimSuffix(line, "\n"))
		}
	}
	return lines
}

// TestSettings checks that a flag overrides a variable, which overrides the file, and that the
// printed settings read back the same.
func TestSettings(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("WAKEFS_WORKERS", "2")
	t.Setenv("WAKEFS_METRICS", ":9400")
	t.Setenv("WAKEFS_DISK", `/disk1,"/a,b"`)
	t.Setenv("WAKEFS_TOKEN", "wakefs1.hidden")
	t.Setenv("WAKEFS_METRIC", ":1")
	out, err := printSettings(t,
		"\ufeffdata: /d\r\nworkers: 1\r\nmetrics: ':1'\r\nallow-http:\r\n- https://a/,b\r\n- https://c/\r\ntoken-file: \"3\"\r\n", "--workers", "3")
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"data: /d  # from s.yaml:1", "disk: [/disk1, '/a,b']  # from $WAKEFS_DISK",
		"allow-http: ['https://a/,b', 'https://c/']  # from s.yaml:4", "workers: 3  # from the command line",
		"metrics: :9400  # from $WAKEFS_METRICS", "token-file: '3'  # from s.yaml:7",
	}
	if got := setLines(out); strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("got  %s\nwant %s", strings.Join(got, "\n     "), strings.Join(want, "\n     "))
	}
	if strings.Contains(out, "hidden") || !strings.Contains(out, "(not shown)  # from $WAKEFS_TOKEN") {
		t.Errorf("a secret is in\n%s", out)
	}
	if !strings.Contains(out, "# $WAKEFS_METRIC is not a setting (did you mean WAKEFS_METRICS?)\n") {
		t.Errorf("nothing is said of a variable that means nothing:\n%s", out)
	}
	for _, name := range []string{"WORKERS", "METRICS", "DISK", "TOKEN"} {
		t.Setenv("WAKEFS_"+name, "")
	}
	again, err := printSettings(t, out)
	if err != nil {
		t.Fatal(err)
	}
	for i, line := range setLines(again) {
		if value, _, _ := strings.Cut(want[i], "  # "); !strings.HasPrefix(line, value+"  # from s.yaml:") {
			t.Errorf("read again, %s is %s", want[i], line)
		}
	}

	// Every flag appears, including future ones.
	up, _, err := NewRoot().Find([]string{"up"})
	if err != nil {
		t.Fatal(err)
	}
	up.LocalFlags().VisitAll(func(f *pflag.Flag) {
		setting := f.Name != "help" && f.Name != "config" && f.Name != "print-config" && !is(f, isOnce)
		if setting && !strings.Contains(out, "\n"+f.Name+": ") && !strings.Contains(out, "\n#"+f.Name+": ") {
			t.Errorf("no setting %s", f.Name)
		}
	})
}

// TestWrongSettings checks that each mistake is reported with its line or variable.
func TestWrongSettings(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("WAKEFS_DATA", "") // it would override the file
	if err := errors.Join(os.Mkdir("foreign", 0o755), os.WriteFile("foreign/letter", nil, 0o644)); err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]string{
		"dsk: /a":                    "s.yaml:1: dsk: there is no such setting (did you mean disk?)",
		"mount: a\n\nmount: b":       "s.yaml:3: mount: already set in line 1",
		"disks: three":               `s.yaml:1: disks: "three": need a whole number`,
		"suid: yes":                  `s.yaml:1: suid: "yes": need true or false`,
		"mount: [a, b]":              "s.yaml:1: mount: need one value, not a list",
		"disk: {a: b}":               "s.yaml:1: disk: need a value, or a list of values",
		"\ndisk:":                    "s.yaml:2: disk: it has no value",
		"disk:\n\t- a":               "s.yaml:2: the line begins with a tab",
		"mount: a\nlisten: [::]:74":  "s.yaml:2: invalid YAML: ",
		"mount: a\ndata: caf\xe9":    "s.yaml:2: invalid UTF-8",
		"mount: a\n---\nmount: b":    "s.yaml:2: a second document",
		"/mnt":                       "s.yaml:1: need lines such as",
		"data: ~/wakefs":             "only a shell expands ~",
		"\ndisks: 0":                 "--disks 0: need 1 to 64 (from s.yaml:2)",
		"durability: no":             "(from s.yaml:1)",
		"replace-disks: true":        "s.yaml:1: replace-disks: this applies to a single start",
		"config: other.yaml":         "there is no such setting",
		"token: a\ntoken-file: /b/c": "leave one out",

		// Mistakes that depend on other settings or on this machine.
		"listen: box1":                   "--listen box1: need an address of this machine and a port",
		"advertise: box1":                "--advertise box1: need the HOST:PORT",
		"join: box1":                     "--join box1: need the HOST:PORT where a node listens (from s.yaml:1)",
		"metrics: localhost:94000":       "--metrics localhost:94000: need",
		"join: box1:7400":                "--join needs --token",
		"join: box1:7400\ntoken: a":      "--token: token: invalid argument: invalid token",
		"join: box1:7400\ntoken-file: a": "--join needs --token",
		"triggers: none":                 "--triggers none: no such folder",
		"data: a/b\nmount: a":            "--data a/b is below the mount point",
		"mount: none/mnt":                "mkdir -p none/mnt",
		"disk: foreign":                  "is not a wakefs disk",
		"disk: new":                      "",
	} {
		out, err := printSettings(t, file)
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: %v; want %s\n%s", file, err, want, out)
		}
		if strings.HasPrefix(want, "--") && !isUsage(err) {
			t.Errorf("%q: %v is no matter of settings", file, err)
		}
	}
	if list, err := os.ReadDir("."); err != nil || len(list) != 2 {
		t.Errorf("checking has made %v, %v", list, err)
	}
	t.Setenv("WAKEFS_DISKS", "x")
	if _, err := printSettings(t, ""); !isUsage(err) ||
		!strings.Contains(err.Error(), `$WAKEFS_DISKS: "x": need a whole number`) {
		t.Error(err)
	}
}

// TestTokenFile checks that the setting with the higher rank supplies the token.
func TestTokenFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("wakefs1.a\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	for _, c := range []struct {
		token, file origin
		name, want  string
	}{
		{file: origin{fromFile, ""}, name: file, want: "wakefs1.a"},
		{token: origin{fromFile, ""}, file: origin{fromVariable, ""}, name: file, want: "wakefs1.a"},
		{token: origin{fromCommandLine, ""}, file: origin{fromVariable, ""}, name: file, want: "given"},
		{file: origin{fromFile, ""}, name: file + ".gone", want: ""},
	} {
		s := settings{from: map[string]origin{"token": c.token, "token-file": c.file}}
		if got, err := s.token("given", c.name, log); err != nil || got != c.want {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
	s := settings{from: map[string]origin{"token": {fromFile, ""}, "token-file": {fromFile, ""}}}
	if _, err := s.token("given", file, log); !isUsage(err) {
		t.Errorf("both in one file: %v", err)
	}
}

// TestServiceData checks that a command falls back to the system service if no node is named or
// found.
func TestServiceData(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("WAKEFS_CONFIG", "s.yaml")
	t.Setenv("WAKEFS_DATA", "")
	if err := os.WriteFile("s.yaml", []byte("data: /nowhere/wakefs"), 0o644); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{
		"status": "no node runs on /nowhere/wakefs ", "status --data other": "no node runs on other ",
	} {
		root := NewRoot()
		root.SetArgs(strings.Fields(args))
		if err := root.Execute(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", args, err)
		}
	}
}

// TestListInSettings checks that the file reads a text as the variable of the same name does.
func TestListInSettings(t *testing.T) {
	const two, refusal = "allow-run: [a, b]  #", "need comma-separated values"
	for text, want := range map[string]string{
		"a": "allow-run: [a]  #", "a,b": two, "a, b": two, `a, "b"`: two, `"a=/x,y"`: "allow-run: ['a=/x,y']  #",
		"a,": refusal, "a ,b": refusal, "a\nb": refusal, `a"b`: refusal,
	} {
		t.Chdir(t.TempDir())
		for variable, file := range map[string]string{"": "allow-run: " + strconv.Quote(text), text: ""} {
			t.Setenv("WAKEFS_ALLOW_RUN", variable)
			out, err := printSettings(t, file)
			if got := fmt.Sprint(setLines(out), err); !strings.Contains(got, want) {
				t.Errorf("the variable %q and the file %q: %s", variable, file, got)
			}
		}
	}
}
