package script

import (
	"fmt"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/wakefs/wakefs/fs/bytesize"
)

var programName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.+-]{0,63}$`)

// CheckProgramName returns an error if a script cannot use name for a program.
func CheckProgramName(name string) error {
	if !programName.MatchString(name) {
		return fmt.Errorf("%q is not the name of a program: give a name such as ffmpeg, without a directory; "+
			"NAME=FILE says where the program is on the node", name)
	}
	return nil
}

// IsProgramFile reports whether an element of Spec.Run is the path of a program that is kept in the
// file system, and not the name of one on the machine.
func IsProgramFile(program string) bool { return strings.HasPrefix(program, "/") }

// machineDirs are top-level directories that programs get from the machine or the sandbox.
var machineDirs = []string{"usr", "bin", "sbin", "lib", "lib64", "etc", "proc", "dev", "tmp"}

// checkProgram returns an error unless program can be an element of Spec.Run.
func checkProgram(program string) error {
	if !IsProgramFile(program) {
		return CheckProgramName(program)
	}
	if program == "/" || path.Clean(program) != program || strings.Contains(program, "\x00") {
		return fmt.Errorf("%q is not a clean path of a file, such as /tools/convert", program)
	}
	if top, _, _ := strings.Cut(program[1:], "/"); slices.Contains(machineDirs, top) {
		return CheckProgramName(program)
	}
	return nil
}

// Programs returns Run as the script has it, with NAME=FILE for those in RunFiles.
func (s *Spec) Programs() []string {
	list := slices.Clone(s.Run)
	for i, name := range list {
		if file := s.RunFiles[name]; file != "" {
			list[i] = name + "=" + file
		}
	}
	return list
}

// allowRun parses the programs of //wake:allow run NAME…, each of which may be NAME=FILE.
func (d *directives) allowRun(programs []word) {
	for _, a := range programs {
		name, file, hasFile := strings.Cut(a.text, "=")
		if IsProgramFile(a.text) {
			name = a.text
			hasFile = false
		}

		if err := checkProgram(name); err != nil {
			d.errorf(a.pos, "%v", err)
		} else if d.once(a.pos, "allow run "+name) {
			d.spec.Run = append(d.spec.Run, name)
		}

		if hasFile && d.checkNodePath(a.pos, file) {
			if d.spec.RunFiles == nil {
				d.spec.RunFiles = make(map[string]string)
			}
			d.spec.RunFiles[name] = path.Clean(file)
		}
	}
}

// allowPaths parses //wake:allow path PATH….
func (d *directives) allowPaths(paths []word) {
	for _, a := range paths {
		d.seen["allow path"] = a.pos
		at := path.Clean(a.text)
		if d.checkNodePath(a.pos, a.text) && !slices.Contains(d.spec.NodePaths, at) {
			d.spec.NodePaths = append(d.spec.NodePaths, at)
		}
	}
}

// checkNodePath reports an error, and returns false, unless p can name a part of a node. An
// administrator reads it before she allows it, so it must be printable.
func (d *directives) checkNodePath(pos token.Pos, p string) bool {
	printable := !strings.ContainsFunc(p, func(r rune) bool { return !unicode.IsPrint(r) })
	if !path.IsAbs(p) || path.Clean(p) == "/" || !printable {
		d.errorf(pos, "%q is not an absolute path on the node, such as /opt/venv", p)
		return false
	}
	return true
}

// allowLoopback parses //wake:allow loopback.
func (d *directives) allowLoopback(pos token.Pos) { d.spec.Loopback = d.once(pos, "allow loopback") }

// scratch parses the size of //wake:budget scratch=SIZE.
func (d *directives) scratch(pos token.Pos, size string) {
	n, err := bytesize.Parse(size)
	switch {
	case err != nil:
		d.errorf(pos, "scratch: %v", err)
	case n < 1<<20:
		d.errorf(pos, "scratch: give at least 1MiB, not %q", size)
	case d.once(pos, "budget scratch"):
		d.spec.Scratch = n
	}
}

// requirePrograms reports the settings of the sandbox in a script that runs no program.
func (d *directives) requirePrograms() {
	for _, setting := range []string{"allow loopback", "allow path", "budget scratch"} {
		if pos, given := d.seen[setting]; given && !d.spec.RunsPrograms() {
			d.errorf(pos, "%s%s affects only programs; add //wake:allow run NAME", prefix, setting)
		}
	}
}

// budgetForPrograms raises the default budget of a script that runs programs, since they share it.
func (d *directives) budgetForPrograms() {
	unset := func(key string) bool {
		_, given := d.seen["budget "+key]
		return !given && d.spec.RunsPrograms()
	}
	b := &d.spec.Budget
	if unset("cpu") {
		b.CPU = 5 * time.Minute
	}
	if unset("wall") {
		b.Wall = 10 * time.Minute
	}
	if unset("memory") {
		b.Memory = 1 << 30
	}
	if unset("read") {
		b.Read = 64 << 30
	}
	if unset("write") {
		b.Write = 64 << 30
	}
}
