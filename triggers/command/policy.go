package command

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/script"
)

// allowCommand grants a function what it declares.
const allowCommand = "`wakefs function allow NAME`"

// searchPath is where programs are looked for, and the PATH that they get.
var searchPath = []string{"/usr/local/bin", "/usr/bin", "/bin", "/usr/local/sbin", "/usr/sbin", "/sbin"}

// A Policy says which programs functions may run on a node, and what they see of the machine.
type Policy struct {
	Extras
	// Home is the user's home folder in a trial on her machine. The notes then name the files of it
	// that a command line has looked for.
	Home string

	programs map[string]string // the file for each name; empty to search for it
	paths    []string          // in addition to terminal.SystemPaths
	declared Declared
	targets  map[string]string // of those paths that a function has declared
}

// Extras are what a sandbox can have if its Spec asks for it. They are those of worker.Sandbox.
type Extras struct {
	Loopback bool
	Files    bool
	Scratch  string
}

// AllowsAny reports whether there is a program that functions may run.
func (p *Policy) AllowsAny() bool {
	return len(p.programs) > 0 || len(p.declared.Programs) > 0 || p.Files
}

// check returns an error if a command asks for one of the Extras that it cannot have.
func (e *Extras) check(spec *Spec) error {
	var lacking string
	switch {
	case script.IsProgramFile(spec.Args[0]) && !e.Files:
		lacking = "programs that are kept in wakefs"
	case spec.Image != "" && !e.Files:
		lacking = "images"
	case (spec.Loopback || len(spec.TCP) > 0) && !e.Loopback:
		lacking = "a loopback network"
	case spec.Scratch > 0 && e.Scratch == "":
		lacking = "scratch space"
	default:
		return nil
	}
	return errorf(fs.ErrPermission, "this node does not allow %s; run %s on it", lacking, allowCommand)
}

// NewPolicy returns the Policy that allows programs, each NAME or NAME=FILE, and shows them the
// given paths of the machine. The programs need not be installed yet.
func NewPolicy(programs, paths []string) (*Policy, error) {
	p := &Policy{programs: map[string]string{}}
	for _, at := range paths {
		if err := checkPath(at); err != nil {
			return nil, fmt.Errorf("--run-path %w", err)
		}
		clean := filepath.Clean(at)
		if _, err := StatSetting(clean); err != nil {
			return nil, fmt.Errorf("--run-path: %w", err)
		}
		p.paths = append(p.paths, clean)
	}
	for _, program := range programs {
		name, file, err := parseProgram(program)
		if err != nil {
			return nil, fmt.Errorf("--allow-run %w", err)
		}
		if old, ok := p.programs[name]; ok && old != file {
			return nil, fmt.Errorf("--allow-run %s: the name %s is given twice", program, name)
		}
		p.programs[name] = file
	}
	return p, nil
}

// checkPath returns an error unless a sandbox can have a path of the machine.
func checkPath(at string) error {
	clean := filepath.Clean(at)
	switch {
	case !filepath.IsAbs(at):
		return fmt.Errorf("%s: need an absolute path", at)
	case clean == "/" || slices.Contains(sandboxinit.OwnDirs, clean) || script.Within(clean, "/proc") || script.Within(clean, "/dev"):
		return fmt.Errorf("%s: the sandbox has its own; name what the program needs, such as /etc/clamav", at)
	}
	return nil
}

// parseProgram parses NAME or NAME=FILE.
func parseProgram(program string) (name, file string, err error) {
	name, file, explicit := strings.Cut(program, "=")
	if script.CheckProgramName(name) != nil || explicit && !filepath.IsAbs(file) {
		return "", "", fmt.Errorf("%s: need a name such as ffmpeg, or a name and an absolute path "+
			"such as py=/opt/venv/bin/python", program)
	}
	if explicit {
		file = filepath.Clean(file)
	}
	return name, file, nil
}

// Names returns the sorted names of the allowed programs.
func (p *Policy) Names() []string { return slices.Sorted(maps.Keys(p.programs)) }

// Find returns the file of an allowed program, or an error that says how to make it available.
func (p *Policy) Find(name string) (string, error) {
	file, ok := p.programs[name]
	if !ok {
		return "", errorf(fs.ErrPermission, "this node does not allow it; run %s on it", allowCommand)
	}
	if file != "" {
		return lookAt(file, func() (string, error) { return p.checkFile(file) })
	}

	file = search(name)
	if file == "" {
		return "", errorf(fs.ErrNotExist,
			"it is not installed in /usr/bin or /usr/local/bin; install it, or declare //wake:allow run %s=FILE", name)
	}
	return p.checkFile(file)
}

// checkFile returns the file of a program if a sandbox can start it.
func (p *Policy) checkFile(file string) (string, error) {
	if !executable(file) {
		return "", errorf(fs.ErrNotExist, "%s is not an executable file; install it, or correct that path", file)
	}
	target, err := filepath.EvalSymlinks(file)
	if err != nil {
		return "", err
	}
	for _, at := range []string{file, target} {
		if !p.shows(at) {
			return "", errorf(fs.ErrNotExist,
				"the sandbox does not have %s; add //wake:allow path for the directory that holds the program and its files", at)
		}
	}
	return file, nil
}

// causedError is an error whose text does not repeat that of its cause.
type causedError struct {
	text  string
	cause error
}

func (e *causedError) Error() string { return e.text }
func (e *causedError) Unwrap() error { return e.cause }

func errorf(cause error, format string, args ...any) error {
	return &causedError{fmt.Sprintf(format, args...), cause}
}

// search returns the file of a program in searchPath, or "".
func search(name string) string {
	for _, dir := range searchPath {
		if file := filepath.Join(dir, name); executable(file) {
			return file
		}
	}
	return ""
}

func executable(file string) bool {
	info, err := os.Stat(file)
	return err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0
}

// shows reports whether programs can read a path of the machine.
func (p *Policy) shows(path string) bool {
	shown := slices.AppendSeq(slices.Concat(terminal.SystemPaths, p.paths), maps.Values(p.targets))
	return slices.ContainsFunc(shown, func(dir string) bool { return script.Within(path, dir) })
}

// Exposes returns the path through which programs could read some of dir, or "" if there is none.
// It returns ErrHangs if it cannot tell.
func (p *Policy) Exposes(dir string) (string, error) {
	dir, err := resolvedSetting(dir)
	if err != nil {
		return "", err
	}

	overlaps := func(shown string) bool { return script.Within(dir, shown) || script.Within(shown, dir) }
	for at, target := range p.declared.Paths {
		if overlaps(at) || overlaps(target) {
			return at, nil
		}
	}

	if !p.AllowsAny() {
		return "", nil
	}
	for _, b := range p.binds(false) {
		target, err := resolvedSetting(b.Path)
		if err != nil {
			return "", err
		}
		if overlaps(target) {
			return b.Path, nil
		}
	}
	return "", nil
}

func resolvedSetting(path string) (string, error) {
	return knownTargets.lookAt(path, func() (string, error) { return resolved(path), nil })
}

// resolved returns an absolute path without symbolic links. Its end need not exist.
func resolved(path string) string {
	path, _ = filepath.Abs(path)                 // fails only without a working directory
	if _, err := os.Readlink(path); err == nil { // unlike Lstat, it waits for no paused mount
		if real, err := filepath.EvalSymlinks(path); err == nil {
			return real
		}
	}
	if dir := filepath.Dir(path); dir != path {
		return filepath.Join(resolved(dir), filepath.Base(path))
	}
	return path
}

// binds lists what exists of the paths that programs see. None lies below another. A program
// with TCP needs the machine's certificates, and the sandbox's own /etc/hosts.
func (p *Policy) binds(tcp bool) []sandboxinit.Bind {
	paths := slices.Clone(p.paths)
	if tcp {
		paths = append(slices.DeleteFunc(paths, func(at string) bool { return at == "/etc/hosts" }), terminal.Certificates...)
	}
	for _, glob := range terminal.SystemPaths {
		found, _ := filepath.Glob(glob) // the patterns are valid
		paths = append(paths, found...)
	}
	slices.Sort(paths)
	var list []sandboxinit.Bind
	for _, at := range paths {
		if slices.ContainsFunc(list, func(b sandboxinit.Bind) bool { return script.Within(at, b.Path) }) {
			continue
		}
		if b, ok := p.bind(at); ok {
			list = append(list, b)
		}
	}
	return list
}

// bind returns how a sandbox gets a path, if that exists.
func (p *Policy) bind(at string) (b sandboxinit.Bind, exists bool) {
	if slices.Contains(terminal.SystemPaths, at) && filepath.Dir(at) == "/" {
		if target, err := os.Readlink(at); err == nil {
			return sandboxinit.Bind{Path: at, Link: target}, true
		}
	}

	b = sandboxinit.Bind{Path: at, Extra: slices.Contains(p.paths, at), Target: p.targets[at]}
	info, err := statBind(b)
	b.File = err == nil && !info.IsDir()

	// The init process may wait for a path that hangs, since it can be killed.
	return b, err == nil || errors.Is(err, ErrHangs)
}

// statBind is os.Stat. Only a path that is not the system's may hang.
func statBind(b sandboxinit.Bind) (fs.FileInfo, error) {
	if !b.Extra {
		return os.Stat(b.Path)
	}
	return lookAt(b.Path, func() (fs.FileInfo, error) { return os.Stat(b.Path) })
}
