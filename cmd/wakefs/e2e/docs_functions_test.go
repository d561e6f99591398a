package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/examples"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// These tests check docs/TUTORIAL.md and docs/FUNCTIONS.md: their scripts compile, their commands
// print what they show when run in order in one folder, and the reference's lists are complete.
//
// A comment <!-- NAME.go --> or <!-- NAME.sh --> before a block names its file. <!-- by hand -->
// before a console block skips it.

const (
	tutorialDoc  = "../../../docs/TUTORIAL.md"
	functionsDoc = "../../../docs/FUNCTIONS.md"
)

// docBlock is a fenced block of a document.
type docBlock struct {
	doc, lang, note, text string
	section               string // the heading of the second level above it
	heading               string // the nearest heading above it
	line                  int    // of its first line
}

// docBlocks returns the blocks of both documents, in reading order, except those that
// TestSharingTutorial runs.
func docBlocks(t *testing.T) []docBlock {
	t.Helper()
	all := append(blocksOf(t, tutorialDoc), blocksOf(t, functionsDoc)...)
	return slices.DeleteFunc(all, func(b docBlock) bool { return b.section == sharingSection })
}

func blocksOf(t *testing.T, doc string) []docBlock {
	t.Helper()
	b, err := os.ReadFile(doc)
	if err != nil {
		t.Fatal(err)
	}
	var blocks []docBlock
	var open *docBlock
	var note, section, heading string
	for i, line := range strings.Split(string(b), "\n") {
		lang, fence := strings.CutPrefix(line, "```")
		switch {
		case fence && open == nil:
			open = &docBlock{doc: doc, lang: lang, note: note, section: section, heading: heading, line: i + 2}
		case fence:
			blocks = append(blocks, *open)
			open, note = nil, ""
		case open != nil:
			open.text += line + "\n"
		case strings.HasPrefix(line, "## "):
			note = ""
			section = line[len("## "):]
			heading = section
		case strings.HasPrefix(line, "### "):
			heading = line[len("### "):]
		case strings.HasPrefix(line, "<!-- "):
			note = strings.TrimSuffix(strings.TrimPrefix(line, "<!-- "), " -->")
		case line != "":
			note = ""
		}
	}
	if open != nil || len(blocks) < 5 {
		t.Fatalf("%s: %d blocks, or one that does not end", doc, len(blocks))
	}
	return blocks
}

// docFiles returns the documents' Go files, by name.
func docFiles(t *testing.T) map[string]string {
	t.Helper()
	files := make(map[string]string)
	for _, b := range docBlocks(t) {
		if b.lang != "go" {
			continue
		}
		if !strings.HasSuffix(b.note, ".go") || files[b.note] != "" {
			t.Fatalf("%s:%d: a block of Go without a name of its own", b.doc, b.line)
		}
		files[b.note] = b.text
	}
	return files
}

func TestFunctionsDocScripts(t *testing.T) {
	for file, src := range docFiles(t) {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		name := strings.TrimSuffix(file, ".go")
		files, err := script.WithPlaceholders(name, map[string]string{file: src})
		if err == nil {
			_, err = script.Compile(name, files)
		}
		if err != nil {
			t.Errorf("%v", err)
		}
	}
}

// TestFunctionsDocLists looks for every package, directive, method and example in the reference.
func TestFunctionsDocLists(t *testing.T) {
	b, err := os.ReadFile(functionsDoc)
	if err != nil {
		t.Fatal(err)
	}
	doc := string(b)
	has := func(what, name string) {
		t.Helper()
		if !strings.Contains(doc, name) {
			t.Errorf("the %s %s is missing", what, name)
		}
	}
	for _, p := range script.Packages() {
		has("package", "`"+p+"`")
	}
	_, err = script.Parse("x", map[string]string{"x.go": "//wake:none\npackage x\n"})
	_, names, ok := strings.Cut(fmt.Sprint(err), "valid directives are ")
	if !ok {
		t.Fatal(err)
	}
	for _, name := range strings.Fields(strings.ReplaceAll(strings.ReplaceAll(names, ",", " "), " and ", " ")) {
		has("directive", "`//wake:"+name)
	}
	for _, e := range wake.EventTypes() {
		has("event", "`"+string(e)+"`")
	}
	for _, typ := range []reflect.Type{
		reflect.TypeFor[*wake.Context](), reflect.TypeFor[*wake.File](), reflect.TypeFor[*wake.Writer](),
	} {
		for i := range typ.NumMethod() {
			if name := typ.Method(i).Name; !strings.Contains(doc, "`"+name+"(") && !strings.Contains(doc, "`"+name+"`") {
				t.Errorf("the method %s of %s is missing", name, typ)
			}
		}
	}
	samples, err := os.ReadFile(repoRoot + "/docs/INSTALLING-FUNCTIONS.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range examples.All() {
		row := "| [" + s.Name + "](../triggers/examples/" + s.Name + "/" + s.Name + ".go) | " + s.About + " |"
		if !strings.Contains(string(samples), row) {
			t.Errorf("the sample %s is missing", row)
		}
	}
	budget := script.DefaultBudget()
	for key, value := range map[string]string{
		"cpu": fmt.Sprint(budget.CPU), "wall": strings.TrimSuffix(fmt.Sprint(budget.Wall), "0s"),
		"memory": fmt.Sprintf("%dMiB", budget.Memory>>20), "ops": fmt.Sprint(budget.Ops),
	} {
		if !regexp.MustCompile("(?m)^\\| `" + key + "` .* \\| " + value + " \\|$").MatchString(doc) {
			t.Errorf("the default of %s is %s", key, value)
		}
	}
}

// TestFunctionsDocConsole runs the documents' commands against a node and compares the output,
// except for times, sizes and the like.
func TestFunctionsDocConsole(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	files := docFiles(t)
	for _, b := range docBlocks(t) {
		if strings.HasSuffix(b.note, ".sh") {
			files[b.note] = b.text
		}
	}
	for file, src := range files {
		if err := os.WriteFile(filepath.Join(n.dir, file), []byte(src), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	shell := n.shell()
	for _, b := range docBlocks(t) {
		if b.lang != "console" || b.note == "by hand" {
			continue
		}
		for _, c := range consoleCommands(b) {
			typeIn(t, shell, c)
		}
	}
	n.stop()
}

// shell returns a function that runs a command line in the node's folder, and returns its output.
func (n *testNode) shell(env ...string) func(line string) string {
	t := n.t
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	bin := t.TempDir()
	wrapper := fmt.Sprintf("#!/bin/sh\n%s=1 exec '%s' \"$@\"\n", beWakefs, exe)
	if err := os.WriteFile(filepath.Join(bin, "wakefs"), []byte(wrapper), 0o755); err != nil {
		t.Fatal(err)
	}
	return func(line string) string {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		cmd := exec.CommandContext(ctx, "sh", "-c", line)
		cmd.Dir = n.dir
		cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "WAKEFS_DATA="+n.data, "GORACE=exitcode=66")
		cmd.Env = append(cmd.Env, env...)
		out, _ := cmd.CombinedOutput() // the document shows failures too
		return string(out)
	}
}

// consoleCommand is a line that is typed, and what is printed below it.
type consoleCommand struct {
	doc    string
	line   int
	typed  string
	output string
}

func consoleCommands(b docBlock) []consoleCommand {
	var out []consoleCommand
	for i, line := range strings.Split(strings.TrimSuffix(b.text, "\n"), "\n") {
		if typed, ok := strings.CutPrefix(line, "$ "); ok {
			out = append(out, consoleCommand{doc: b.doc, line: b.line + i, typed: typed})
		} else if len(out) > 0 {
			out[len(out)-1].output += line + "\n"
		}
	}
	return out
}

// polled matches the commands that show a call's log entry or statistics. Those are recorded just
// after its commit, which is what `function wait` waits for, so the test polls them. All other
// commands run once, as when they are pasted.
var polled = regexp.MustCompile(`^wakefs function (list|show|logs)\b`)

func typeIn(t *testing.T, shell func(string) string, c consoleCommand) {
	t.Helper()
	want := normal(c.output)
	deadline := time.Now().Add(timeout)
	for {
		got := shell(c.typed)
		if normal(got) == want {
			return
		}
		if !polled.MatchString(c.typed) || time.Now().After(deadline) {
			t.Fatalf("%s:%d: $ %s\nprinted\n%s\nwhich is\n%s\nthe document has\n%s",
				c.doc, c.line, c.typed, got, normal(got), want)
		}
		time.Sleep(50 * time.Millisecond) // poll interval
	}
}

// varying matches output that differs from run to run.
var varying = []struct {
	re *regexp.Regexp
	by string
}{
	{regexp.MustCompile(`\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d{3}`), "TIME"},
	{regexp.MustCompile(`\b(now|\d+ \w+ ago)\b`), "AGO"},
	{regexp.MustCompile(`\b\d[\d.]*(ns|µs|ms|s)\b`), "DURATION"},
	{regexp.MustCompile(`\b[\d.]+/s\b`), "RATE"},
	{regexp.MustCompile(`\b[\d.]+ [KM]iB\b`), "MEMORY"},
	{regexp.MustCompile(`\bmemory \d+ B\b`), "memory MEMORY"}, // as much as an idle worker
	{regexp.MustCompile(`\(\d{3,} bytes\)`), "(BYTES)"},
	{regexp.MustCompile(`\b[0-9a-f]{10}\b`), "VERSION"},
	{regexp.MustCompile(`#\d+`), "#N"},
	{regexp.MustCompile(`(?m)[ \t]+`), " "}, // columns are as wide as what is in them
	{regexp.MustCompile(`(?m) $`), ""},
	{regexp.MustCompile(`\n+$`), "\n"},
}

func normal(s string) string {
	for _, v := range varying {
		s = v.re.ReplaceAllString(s, v.by)
	}
	return strings.TrimSpace(s)
}

// TestFunctionsDocGoTest runs the tests that the documents have, in a module of their own.
func TestFunctionsDocGoTest(t *testing.T) {
	files := docFiles(t)
	tested := 0
	for file, src := range files {
		if name, ok := strings.CutSuffix(file, "_test.go"); ok {
			tested++
			goTest(t, map[string]string{name + ".go": files[name+".go"], file: src})
		}
	}
	if tested == 0 {
		t.Error("there is no test in the documents")
	}
}

// goTest runs the tests among some files, in a module of their own.
func goTest(t *testing.T, files map[string]string) {
	if testing.Short() {
		t.Skip("builds a module of its own")
	}
	goTool, err := exec.LookPath("go")
	if err != nil {
		t.Skip("there is no go command here")
	}
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	mod, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	sum, err := os.ReadFile(filepath.Join(root, "go.sum"))
	if err != nil {
		t.Fatal(err)
	}
	files["go.sum"] = string(sum)
	files["go.mod"] = strings.Replace(string(mod), "module github.com/wakefs/wakefs", "module mine", 1) +
		"\nrequire github.com/wakefs/wakefs v0.0.0\nreplace github.com/wakefs/wakefs => " + root + "\n"
	cmd := exec.Command(goTool, "test", "-mod=mod", ".")
	cmd.Dir = t.TempDir()
	saveFiles(t, cmd.Dir, files)
	// With -trimpath, as in the Makefile, the standard library is not compiled again.
	cmd.Env = append(os.Environ(), "GOFLAGS=-trimpath", "GOPROXY=off", "GOWORK=off", "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
