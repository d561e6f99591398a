package conformance

import (
	"context"
	"fmt"
	"go/build"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/script"
)

// notForScripts lists programs in Go's test directory that need the speed of compiled code, or
// exceed the source size limit.
var notForScripts = map[string]string{
	"abi/uglyfib": "slow", "divmod": "slow",
	"fixedbugs/bug257": "long",
}

// outdated lists the programs of Debian's golang-src that expect what Go has changed since 1.19.
var outdated = map[string]string{
	"closure2": "loop variables", "escape": "loop variables", "fixedbugs/issue53309": "type inference",
	"convert4": "a panic's text", "fixedbugs/issue29190": "a panic's text",
	"deferprint": "println of floats", "print": "println of floats", "ken/cplx0": "println of floats",
	"fixedbugs/bug409": "println of floats", "fixedbugs/issue6899": "println of floats",
	"fixedbugs/issue35576": "println of floats", "typeparam/typeswitch5": "println of floats",
}

// fiftyMillion names a program with that many calls, which takes a minute under the race detector.
const fiftyMillion = "fixedbugs/issue59680"

// goTestDir returns Go's own test directory. Some installations of Go lack that directory, and
// Debian's package golang-src then supplies the directory of an earlier release.
func goTestDir(t *testing.T) (dir string, isEarlier bool) {
	out, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	for i, goroot := range []string{strings.TrimSpace(string(out)), "/usr/share/go"} {
		if dir, err := filepath.EvalSymlinks(filepath.Join(goroot, "test")); err == nil {
			return dir, i > 0
		}
	}
	t.Skip("needs Go's test programs, in GOROOT or from golang-src")
	return "", false
}

// TestGo runs the programs in Go's own test directory that could be scripts: single files that
// import only what scripts may. It runs every tenth, or those that match the regular expression
// WAKEFS_GO_TEST.
func TestGo(t *testing.T) {
	root, isEarlier := goTestDir(t)
	choice, every := regexp.MustCompile(os.Getenv("WAKEFS_GO_TEST")), 1
	if choice.String() == "" {
		every = 10
	}
	if testkit.Race {
		every = 50 // as in TestPrograms
	}
	worker := scripts(t)
	run := func(ctx context.Context, p Program) (string, error) {
		out, err := worker(ctx, p)
		return strings.TrimSuffix(out, "panic: exit status 0\n"), err
	}
	n := 0
	err := filepath.WalkDir(root, func(path string, d os.DirEntry, err error) error {
		name, isGo := strings.CutSuffix(strings.TrimPrefix(path, root+"/"), ".go")
		if err != nil || !isGo || !choice.MatchString(name) || notForScripts[name] != "" {
			return err
		}
		if isEarlier && outdated[name] != "" {
			return nil
		}
		p, ok, err := goProgram(name, path)
		if err != nil || !ok {
			return err
		}
		n++
		if n%every != 0 || testkit.Race && name == fiftyMillion {
			return nil
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check(t, run, p)
		})
		return nil
	})
	if err != nil || n == 0 {
		t.Fatalf("%d programs: %v", n, err)
	}
	t.Logf("%d programs", n)
}

var (
	otherOS    = regexp.MustCompile(`\bos\.(Exit|Stdout|Stderr)\b|\bos\.`)
	importOfOS = regexp.MustCompile(`(?m)^(import|)(\s+)"os"`)
)

// osStub replaces package os in programs that use it only to exit or to print.
const osStub = `
type osFile struct{}

func (osFile) Write(b []byte) (int, error)       { os_fmt.Print(string(b)); return len(b), nil }
func (osFile) WriteString(s string) (int, error) { os_fmt.Print(s); return len(s), nil }

var os struct{ Stdout, Stderr osFile; osExit }

type osExit struct{}

func (osExit) Exit(code int) { panic(os_fmt.Sprint("exit status ", code)) }
`

// goProgram returns a program from Go's test directory, if it can run as a script.
func goProgram(name, path string) (p Program, ok bool, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return p, false, err
	}
	text := string(data)
	if !strings.HasPrefix(text, "// run\n") {
		return p, false, nil
	}
	if match, err := build.Default.MatchFile(filepath.Dir(path), filepath.Base(path)); err != nil || !match {
		return p, false, nil // for another platform; some are not even text
	}
	f, err := parser.ParseFile(token.NewFileSet(), path, data, parser.ImportsOnly)
	if err != nil || f.Name.Name != "main" {
		return p, false, nil
	}
	for _, i := range f.Imports {
		path, err := strconv.Unquote(i.Path.Value)
		if err != nil {
			return p, false, err
		}
		switch {
		case path == "os" && i.Name == nil:
			for _, m := range otherOS.FindAllStringSubmatch(text, -1) {
				if m[1] == "" {
					return p, false, nil
				}
			}
			text = importOfOS.ReplaceAllString(text, `$1${2}os_fmt "fmt"`) + osStub
		case !slices.Contains(script.Packages(), path):
			return p, false, nil
		}
	}
	want, err := os.ReadFile(strings.TrimSuffix(path, ".go") + ".out")
	if err != nil && !os.IsNotExist(err) {
		return p, false, fmt.Errorf("%s: %w", name, err)
	}
	return Program{Name: name, Text: text, Entry: "main", Want: string(want)}, true, nil
}
