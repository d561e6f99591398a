package e2e

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/examples"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// These tests check the tutorial and the pages about functions: their scripts compile, their
// commands print what they show when run in order in one folder, and their lists are complete.

const tutorialDoc = repoRoot + "/docs/TUTORIAL.md"

// functionsDocs are the pages about functions. Their examples continue in the tutorial's folder.
var functionsDocs = []string{
	"FUNCTIONS.md", "FAILURES.md", "EVENTS.md", "PROGRAMS.md", "reference/WATCHES.md", "NETWORK.md",
}

// docBlocks returns the blocks of these pages, in reading order.
func docBlocks(t *testing.T) []docBlock {
	t.Helper()
	all := blocksOf(t, tutorialDoc)
	for _, doc := range functionsDocs {
		all = append(all, guideBlocks(t, doc)...)
	}
	return all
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

// docTexts returns the documents' shell scripts and text files, by name.
func docTexts(t *testing.T) map[string]string {
	t.Helper()
	files := make(map[string]string)
	for _, b := range docBlocks(t) {
		if ext := filepath.Ext(b.note); ext == ".sh" || ext == ".txt" {
			files[b.note] = b.text
		}
	}
	return files
}

func TestFunctionsDocScripts(t *testing.T) {
	for file, src := range docFiles(t) {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		name := strings.TrimSuffix(file, ".go")
		files := docTexts(t)
		maps.DeleteFunc(files, func(other, _ string) bool { return !strings.Contains(src, "//wake:files "+other) })
		files[file] = src

		files, err := script.WithPlaceholders(name, files)
		if err == nil {
			_, err = script.Compile(name, files)
		}
		if err != nil {
			t.Errorf("%v", err)
		}
	}
}

// TestFunctionsDocLists looks for every method in the reference of package wake. Packages,
// directives, events and budgets may be listed in the reference or in a guide.
func TestFunctionsDocLists(t *testing.T) {
	pages := manualPages(t, repoRoot)
	api := pages[repoRoot+"/docs/reference/API.md"]
	var doc string
	for _, page := range functionsDocs {
		doc += pages[repoRoot+"/docs/"+page] + pages[repoRoot+"/docs/reference/"+page]
	}
	has := func(what, name string) {
		t.Helper()
		if !strings.Contains(doc, name) {
			t.Errorf("the %s %s is missing", what, name)
		}
	}
	for _, p := range script.Packages() {
		has("package", "`"+p+"`")
	}
	_, err := script.Parse("x", map[string]string{"x.go": "//wake:none\npackage x\n"})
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
			if name := typ.Method(i).Name; !strings.Contains(api, "*"+typ.Elem().Name()+") "+name+"(") {
				t.Errorf("the method %s of %s is missing", name, typ)
			}
		}
	}
	samples, err := os.ReadFile(repoRoot + "/docs/reference/SAMPLES.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range examples.All() {
		row := "| [" + s.Name + "](../../triggers/examples/" + s.Name + "/" + s.Name + ".go) | " + s.About + " |"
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
	n := startNode(t)
	saveFiles(t, n.dir, docFiles(t))
	saveFiles(t, n.dir, docTexts(t))

	shell := n.shell()
	for _, b := range docBlocks(t) {
		if b.lang != "console" || b.note == noteByHand {
			continue
		}
		for _, c := range consoleCommands(b) {
			typeIn(t, shell, c)
		}
	}
	n.stop()
}

// TestPipelinesGuide pastes the commands of PIPELINES.md.
func TestPipelinesGuide(t *testing.T) {
	n := startNode(t)
	followGuide(t, "PIPELINES.md", n.dir, n.shell(), nil)
	n.stop()
}

// TestInstallingGuide pastes the commands of INSTALLING-FUNCTIONS.md. Its repository is a local
// one, with two versions of sign.go from FUNCTIONS.md.
func TestInstallingGuide(t *testing.T) {
	testkit.NeedRoot(t) // to give a function to another user
	n := startNode(t)
	saveFiles(t, n.dir, map[string]string{"work/sign.go": docFiles(t)["sign.go"]})
	n.script(`export GIT_CONFIG_GLOBAL=/dev/null EMAIL=ada@example.com GIT_AUTHOR_NAME=ada GIT_COMMITTER_NAME=ada
		cd work
		git init -q
		git add .
		git commit -qm 'Sign letters'
		git tag v1
		sed -i '3a //wake:allow read /stamps' sign.go
		git commit -qam 'Read stamps'
		git tag v2
		git clone -q --bare . ../sign.git`)

	shell := shownAs(n.shell(), []string{"https://example.com/sign.git", "file://" + n.dir + "/sign.git"}, nil)
	followGuide(t, "INSTALLING-FUNCTIONS.md", n.dir, answeringYes(t, shell), nil)
	n.stop()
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
