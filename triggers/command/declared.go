package command

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A function can have an environment of its own, such as a venv: it declares paths of the machine,
// and the files of its programs. The node must allow each, and shows them only to the functions
// that declare them.

// Declared is what a node allows functions to declare.
type Declared struct {
	Programs []string // each NAME=FILE; a name may have several files
	// Paths has the target of each path at the time when it was allowed. The owner of a venv could
	// otherwise replace it by a symbolic link to any directory of the machine.
	Paths map[string]string
	// Users restricts some of the paths to the functions of these users, and of root.
	Users map[string][]uint32
}

// AllowDeclared sets what functions may declare. Neither the paths nor the programs need exist.
func (p *Policy) AllowDeclared(d Declared) error {
	for _, program := range d.Programs {
		_, file, err := parseProgram(program)
		if err != nil {
			return err
		}
		if file == "" {
			return fmt.Errorf("%s: need a name and an absolute path, such as py=/opt/venv/bin/python", program)
		}
	}
	for at, target := range d.Paths {
		for _, x := range []string{at, target} {
			if err := checkPath(x); err != nil {
				return err
			}
		}
	}

	p.declared = d
	return nil
}

// Paths returns the paths that functions may declare, each with the error that makes it unusable
// at present, or nil.
func (p *Policy) Paths() map[string]error {
	all := make(map[string]error)
	for _, at := range slices.AppendSeq(slices.Clone(p.paths), maps.Keys(p.declared.Paths)) {
		all[at] = p.CheckDeclared(at)
	}
	return all
}

// UsersOf returns the users to whose functions, and to those of root, a path is restricted.
func (p *Policy) UsersOf(at string) (users []uint32, restricted bool) {
	users, restricted = p.declared.Users[at]
	return users, restricted
}

// ProgramFiles is like Paths, for the programs that functions may declare as NAME=FILE.
func (p *Policy) ProgramFiles() map[string]error {
	programs := slices.Clone(p.declared.Programs)
	for name, file := range p.programs {
		if file != "" {
			programs = append(programs, name+"="+file)
		}
	}

	all := make(map[string]error)
	for _, program := range programs {
		_, file, _ := strings.Cut(program, "=")
		isThere, err := lookAt(file, func() (bool, error) { return executable(file), nil })
		if err == nil && !isThere {
			err = errorf(fs.ErrNotExist, "%s is not an executable file on this node; install it there", file)
		}
		all[program] = err
	}
	return all
}

// CheckDeclared returns an error unless a function can be shown a path now.
func (p *Policy) CheckDeclared(at string) error {
	allowed, isDeclared := p.declared.Paths[at]
	forAll := slices.Contains(p.paths, at)
	if !isDeclared && !forAll {
		return errorf(fs.ErrPermission, "this node does not show %s to programs; run %s on it", at, allowCommand)
	}

	target, err := lookAt(at, func() (string, error) { return resolveReadable(at) })
	if target == "" {
		return err
	}
	if !forAll && target != allowed {
		return errorf(fs.ErrPermission, "%s led to %s when it was allowed, and now leads to %s; run %s again",
			at, allowed, target, allowCommand)
	}
	return err
}

// resolveReadable returns the target of a path if it has one, also if that cannot be read.
func resolveReadable(at string) (target string, err error) {
	target, err = filepath.EvalSymlinks(at)
	if err != nil {
		return "", errorf(err, "this node does not have %s (%v); install it there", at, err)
	}
	return target, checkReadable(target)
}

// CheckProgram returns an error unless a function that declares paths can start an allowed program,
// which is NAME or NAME=FILE.
func (p *Policy) CheckProgram(program string, paths []string) error {
	own := p
	name, file, isDeclared := strings.Cut(program, "=")
	if isDeclared {
		allowed := slices.DeleteFunc(slices.Clone(paths), func(at string) bool { return p.declared.Paths[at] == "" })
		own = p.showing(allowed)
		own.programs = map[string]string{name: file}
	}

	_, err := own.Find(name)
	return err
}

// checkReadable returns an error if the user of a sandbox cannot read a path. Python would go on
// without the packages of such a venv.
func checkReadable(at string) error {
	info, err := os.Stat(at)
	if err != nil {
		return err
	}

	want := fs.FileMode(0o004)
	if info.IsDir() {
		want = 0o005
	}
	if _, asNodeUser := chooseUser(); asNodeUser || info.Mode()&want == want {
		return nil
	}
	return errorf(fs.ErrPermission, "programs run as a user of their own, who may not read %s; run chmod -R o+rX on it", at)
}

// checkUser returns an error if a path was allowed only for the functions of other users. It may
// lie in a private folder of the machine.
func (p *Policy) checkUser(at string, call Call) error {
	users, restricted := p.declared.Users[at]
	if !restricted || call.Owner == 0 || slices.Contains(users, call.Owner) {
		return nil
	}
	return errorf(fs.ErrPermission, "this node shows %s only to the functions of other users; run %s on it", at, allowCommand)
}

// forCommand returns the policy for one command, which has what its function declares.
func (p *Policy) forCommand(spec *Spec, call Call) (*Policy, error) {
	if spec.File == "" && len(spec.NodePaths) == 0 {
		return p, nil
	}

	own := p.showing(spec.NodePaths)
	for _, at := range spec.NodePaths {
		if err := cmp.Or(p.checkUser(at, call), p.CheckDeclared(at)); err != nil {
			return nil, err
		}
	}
	if spec.File == "" {
		return own, nil
	}

	name := spec.Args[0]
	if p.programs[name] != spec.File && !slices.Contains(p.declared.Programs, name+"="+spec.File) {
		return nil, errorf(fs.ErrPermission, "this node does not allow %s; run %s on it", spec.File, allowCommand)
	}
	own.programs = map[string]string{name: spec.File}
	return own, nil
}

// showing returns a copy of the policy under which programs also see some of the declared paths.
func (p *Policy) showing(paths []string) *Policy {
	own := *p
	own.paths = slices.Clone(p.paths)
	own.targets = make(map[string]string)

	for _, at := range paths {
		if !slices.Contains(p.paths, at) {
			own.paths = append(own.paths, at)
			own.targets[at] = p.declared.Paths[at]
		}
	}
	return &own
}
