package conformance

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// mainAlias replaces the package name main, which cannot be imported. It has the same length, so
// that tables keep their width, and it is changed back in the programs' output.
const mainAlias = "ma1n"

var packageMain = regexp.MustCompile(`(?m)^package main\b`)

// Compiled builds programs with the Go compiler, as one binary, and returns the output of each.
// errs[i] is set if program i did not finish successfully within the limit. dir is a directory in
// the wakefs module; nothing is written there.
func Compiled(
	ctx context.Context, dir string, limit time.Duration, programs []Program,
) (outs []string, errs []error, err error) {
	tmp, err := os.MkdirTemp("", "wakefs-conformance")
	if err != nil {
		return nil, nil, err
	}
	defer os.RemoveAll(tmp)
	b := &bundle{tmp: tmp, units: map[string]int{}, overlay: map[string]string{}}
	if b.dir, err = filepath.Abs(filepath.Join(dir, "compiled")); err != nil {
		return nil, nil, err
	}
	if b.path, err = importPath(ctx, dir); err != nil {
		return nil, nil, err
	}
	for i, p := range programs {
		if err := b.add(i, p); err != nil {
			return nil, nil, err
		}
	}
	exe, err := b.build(ctx)
	if err != nil {
		return nil, nil, err
	}
	outs, errs = make([]string, len(programs)), make([]error, len(programs))
	names := b.names()
	each(len(programs), func(i int) {
		outs[i], errs[i] = execute(ctx, exe, i, limit)
		outs[i] = names.Replace(outs[i])
	})
	return outs, errs, ctx.Err()
}

// each calls f for all numbers below n, in parallel on all CPUs.
func each(n int, f func(i int)) {
	var wg sync.WaitGroup
	var next atomic.Int64
	for range runtime.NumCPU() {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				f(i)
			}
		})
	}
	wg.Wait()
}

func importPath(ctx context.Context, dir string) (string, error) {
	cmd := exec.CommandContext(ctx, "go", "list", "-f", "{{.ImportPath}}", ".")
	cmd.Dir = dir
	out, err := cmd.Output()
	return strings.TrimSpace(string(out)) + "/compiled", err
}

// bundle is a main package and its units. The files are in tmp, and an overlay shows them to the go
// command below dir.
type bundle struct {
	tmp, dir, path string
	units          map[string]int
	overlay        map[string]string
	imports, cases strings.Builder
	scripts        bool // some program has a Handle
}

func (b *bundle) write(name, text string) error {
	file := filepath.Join(b.tmp, strings.ReplaceAll(name, "/", "_"))
	b.overlay[filepath.Join(b.dir, name)] = file
	return os.WriteFile(file, []byte(text), 0o644)
}

func (b *bundle) add(i int, p Program) error {
	key := p.Unit
	if key == "" {
		key = fmt.Sprint("\x00", i)
	}
	n, known := b.units[key]
	if !known {
		n = len(b.units)
		b.units[key] = n
		fmt.Fprintf(&b.imports, "\tu%d %q\n", n, fmt.Sprint(b.path, "/u", n))
	}
	entry := fmt.Sprintf("\nfunc Entry%d() { %s() }\n", i, p.Entry)
	if p.Entry == "" {
		b.scripts = true
		fmt.Fprintf(&b.cases, "\tcase \"%d\":\n\t\thandle(u%d.Handle)\n", i, n)
		entry = ""
	} else {
		fmt.Fprintf(&b.cases, "\tcase \"%d\":\n\t\tu%d.Entry%d()\n", i, n, i)
	}
	return b.write(fmt.Sprintf("u%d/p%d.go", n, i), packageMain.ReplaceAllString(p.Text, "package "+mainAlias)+entry)
}

// names restores the package name main in type names. Type arguments are printed with the package's
// path.
func (b *bundle) names() *strings.Replacer {
	list := []string{mainAlias + ".", "main."}
	for i := range len(b.units) {
		list = append(list, fmt.Sprintf("%s/u%d.", b.path, i), "main.")
	}
	return strings.NewReplacer(list...)
}

const compiledMain = `
func main() {
	defer func() {
		if r := recover(); r != nil {
			fmt.Println("panic:", r)
		}
	}()
	switch os.Args[1] {
%s	}
}
`

const compiledHandle = `
func handle(h func(*wake.Context, wake.Event) error) {
	c := wake.NewContext(waketest.NewHost(nil, nil), wake.Invocation{
		Trigger: "test", Attempt: 1, Budget: waketest.Budget, Log: func(s string) { fmt.Println(s) },
	})
	err := h(c, wake.Event{Type: wake.Arrive, Path: "/in/file.txt", Name: "file.txt", Size: 5})
	if err == nil {
		err = wake.End(c)
	}
	if err != nil {
		fmt.Println("error:", err)
	}
}
`

func (b *bundle) build(ctx context.Context) (exe string, err error) {
	text := "package main\n\nimport (\n\t\"fmt\"\n\t\"os\"\n"
	if b.scripts {
		text += "\t\"github.com/wakefs/wakefs/triggers/wake\"\n\t\"github.com/wakefs/wakefs/triggers/wake/waketest\"\n"
	}
	text += b.imports.String() + ")\n" + fmt.Sprintf(compiledMain, b.cases.String())
	if b.scripts {
		text += compiledHandle
	}
	if err := b.write("main.go", text); err != nil {
		return "", err
	}
	list, err := json.Marshal(map[string]any{"Replace": b.overlay})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(b.tmp, "overlay.json")
	if err := os.WriteFile(overlay, list, 0o644); err != nil {
		return "", err
	}
	exe = filepath.Join(b.tmp, "programs")
	// Go may fuse a multiplication and an addition, and does so on arm64. Scripts never do.
	flags := "-gcflags=" + b.path + "/...=-dwarf=false -N -l -d=fmahash=n"
	cmd := exec.CommandContext(ctx, "go", "build", "-overlay", overlay, flags, "-ldflags=-s -w", "-o", exe, b.path)
	cmd.Dir = filepath.Dir(b.dir)
	// otherwise the compiler spends a quarter of its time in GC
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOGC=400")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, out)
	}
	return exe, nil
}

// execute runs program i and returns its standard output. If it fails, the error includes its
// standard error.
func execute(ctx context.Context, exe string, i int, limit time.Duration) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var out, stderr strings.Builder
	cmd := exec.CommandContext(ctx, exe, fmt.Sprint(i))
	cmd.Stdout, cmd.Stderr = &out, &stderr
	err := cmd.Run()
	if ctx.Err() != nil {
		err = errors.New("did not terminate")
	} else if err != nil {
		err = fmt.Errorf("%w: %.500s", err, stderr.String())
	}
	return out.String(), err
}
