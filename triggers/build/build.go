// Package build compiles a function that has //wake:compiled, with the Go on its author's machine.
//
// The compiler works in a temporary folder. It sees the files of the function's version as a main
// package, the part of wakefs that this binary has embedded, and the modules that go.mod names
// (module.go). It runs none of that code: cgo is off, and the go command has no build scripts.
// The same source, Go and wakefs give the same build in any folder.
package build

import (
	"bytes"
	"cmp"
	"context"
	"debug/elf"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/build/buildfile"
	"github.com/wakefs/wakefs/triggers/script"
)

// Options describe a build.
type Options struct {
	Name  string
	Files map[string]string // as package layout reads them; a build among them is ignored
	// Folder is the function's folder on this machine, if its vendor folder is to be used.
	Folder string
	// Beside is the folder that has the script, if the function has no Folder of its own.
	Beside string
	// Architectures are the processors to build for. The default is all of script.Architectures.
	Architectures []string
	// Pin adds the libraries that go.mod lacks, in their latest versions. Otherwise they are refused.
	Pin bool
	// Log receives warnings and the progress of downloads. It may be nil, and must be safe for
	// concurrent use.
	Log io.Writer
}

// A Result is a built function.
type Result struct {
	// Files are those of its version. They include the first line of the build, and what Pin has
	// added to go.mod and go.sum.
	Files   map[string]string
	Content []byte   // of its script.BuildFile
	Pinned  []string // the modules that Pin has added, as PATH@VERSION
}

// Attach returns a copy of a compiled function that a worker.Pool can run. It must have the files
// of r, with any values.
func (r *Result) Attach(prog *script.Program) (*script.Program, error) {
	return buildfile.Attach(prog, bytes.NewReader(r.Content))
}

// patience is how long the compiler may run before the Log says so.
const patience = 5 * time.Second

// Run builds a function. An error in its source is of type funcapi.ScriptErrors.
func Run(ctx context.Context, o Options) (r *Result, err error) {
	if o.Log == nil {
		o.Log = io.Discard
	}
	if len(o.Architectures) == 0 {
		o.Architectures = script.Architectures()
	}
	if err := o.check(); err != nil {
		return nil, err
	}
	sources, warnings, err := script.MainPackage(o.Name, o.Files)
	if err != nil {
		return nil, err
	}
	for _, w := range warnings {
		fmt.Fprintln(o.Log, "warning:", w)
	}

	temp, err := os.MkdirTemp("", "wakefs-build-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(temp)) }()
	c := &compiler{ctx: ctx, temp: temp, log: o.Log, tags: tagsOf(o.Files[script.ModuleFile])}
	m, err := c.writeModule(&o, sources)
	if err != nil {
		return nil, err
	}
	if err := checkEmbedded(sources, cmp.Or(o.Folder, o.Beside)); err != nil {
		return nil, err
	}

	r = &Result{Files: maps.Clone(script.WithoutBuild(o.Name, o.Files))}
	executables := map[string][]byte{}
	for _, arch := range o.Architectures {
		slow := time.AfterFunc(patience, func() {
			fmt.Fprintf(o.Log, "building %s for %s; the first build takes a minute or two\n", o.Name, arch)
		})
		executables[arch], err = c.compile(arch)
		slow.Stop()
		if err != nil {
			return nil, err
		}
	}
	if err := c.pin(m, &o, r); err != nil {
		return nil, err
	}

	b := &script.Build{Source: script.SourceSum(o.Name, r.Files), Protocol: script.NewestProtocol()}
	if b.Go, err = c.run("", "env", "GOVERSION"); err != nil {
		return nil, err
	}
	c.warnOfToolchain(o.Files[script.ModuleFile], b.Go)
	if r.Content, err = buildfile.Pack(b, executables); err != nil {
		return nil, err
	}
	r.Files[script.BuildFile(o.Name)] = b.Head()
	return r, nil
}

func (o *Options) check() error {
	if !script.IsCompiled(o.Name, o.Files) {
		return fmt.Errorf("%s.go has no line //wake:compiled, so nodes interpret it, and it needs no build", o.Name)
	}
	for _, arch := range o.Architectures {
		if !slices.Contains(script.Architectures(), arch) {
			return fmt.Errorf("no node runs on %q; choose among %s", arch, strings.Join(script.Architectures(), ", "))
		}
	}
	if _, err := exec.LookPath("go"); err != nil {
		return fmt.Errorf("%s has //wake:compiled, which needs Go %s or later on this machine, though not on the nodes; "+
			"install it from https://go.dev/dl, and put go on the PATH", o.Name, minGo)
	}
	return nil
}

// A compiler runs the go command in a temporary folder.
type compiler struct {
	ctx  context.Context
	temp string
	log  io.Writer
	tags string // the build tags, separated by commas
}

// functionDir is the function's module in the temporary folder.
func (c *compiler) functionDir() string { return filepath.Join(c.temp, "function") }

func (c *compiler) compile(arch string) ([]byte, error) {
	out := filepath.Join(c.temp, arch)
	_, err := c.run(arch, "build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w -buildid=", "-tags="+c.tags, "-o", out, ".")
	if err != nil {
		return nil, err
	}

	code, err := os.ReadFile(out)
	if err != nil {
		return nil, err
	}
	return code, checkStatic(code)
}

// checkStatic refuses an executable that needs a dynamic linker, which the sandbox does not have.
func checkStatic(code []byte) error {
	f, err := elf.NewFile(bytes.NewReader(code))
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(f.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP }) {
		return nil
	}
	return errors.New("a library loads shared libraries of the machine, as those with purego do, and a function has none; " +
		"if a build tag turns that off, name it in go.mod, in a line such as `" + tagsDirective + " nodynamic`")
}

// run runs the go command, and returns what it prints. The user's settings for proxies and private
// modules apply, and those that would change the executable do not.
func (c *compiler) run(arch string, args ...string) (string, error) {
	cmd := exec.CommandContext(c.ctx, "go", args...)
	messages := &messages{progress: c.log}
	cmd.Dir, cmd.Stderr = c.functionDir(), messages
	cmd.Env = append(os.Environ(), "GOOS=linux", "GOARCH="+arch, "GOAMD64=v1", "GOARM64=v8.0", "CGO_ENABLED=0",
		"GOFLAGS=-mod=mod", "GOWORK=off", "GO111MODULE=on", "GOEXPERIMENT=")

	out, err := cmd.Output()
	if err != nil {
		return "", messages.explain(err)
	}
	return strings.TrimSpace(string(out)), nil
}

// messages collects the errors of the go command, and passes its progress on.
type messages struct {
	progress io.Writer
	partial  []byte
	lines    []string
}

func (m *messages) Write(p []byte) (int, error) {
	m.partial = append(m.partial, p...)
	for {
		line, rest, complete := bytes.Cut(m.partial, []byte("\n"))
		if !complete {
			return len(p), nil
		}
		m.partial = rest

		switch text := string(line); {
		case strings.HasPrefix(text, "go: downloading "):
			fmt.Fprintln(m.progress, text)
		case strings.HasPrefix(text, "# "), strings.HasPrefix(text, "go: finding "), strings.HasPrefix(text, "go: found "):
		default:
			m.lines = append(m.lines, text)
		}
	}
}

// explain returns the error of a go command that has failed.
func (m *messages) explain(cause error) error {
	position := regexp.MustCompile(`^(?:\./)?([^\s:.][^:]*\.go):(\d+):(\d+): (.*)`)
	var list funcapi.ScriptErrors
	for _, text := range m.lines {
		match := position.FindStringSubmatch(text)
		switch {
		case match != nil:
			line, _ := strconv.Atoi(match[2]) // they are digits
			column, _ := strconv.Atoi(match[3])
			list = append(list, funcapi.ScriptError{File: match[1], Line: line, Col: column, Msg: match[4] + hint(match[4])})
		case len(list) > 0:
			list[len(list)-1].Msg += "\n" + text
		default:
			all := strings.Join(m.lines, "\n")
			return fmt.Errorf("the build has failed: %s%s", all, hint(all))
		}
	}
	if len(list) == 0 {
		return fmt.Errorf("the go command has failed: %w", cause)
	}
	return list
}

// hint returns what to add to a message of the go command.
func hint(message string) string {
	switch {
	case strings.Contains(message, "no matching files found"):
		return "; declare the files to embed with //wake:files too"
	case strings.Contains(message, "requires go >="), strings.Contains(message, "invalid go version"):
		return "; install a later Go from https://go.dev/dl"
	case strings.Contains(message, "build constraints exclude all Go files"):
		return "; a function is built for Linux, and without cgo"
	}
	return ""
}
