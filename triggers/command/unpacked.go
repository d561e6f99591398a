package command

import (
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
)

// An archive may have json.py, which an interpreter of the same call would load in place of its
// library. Package overlay hides such a module from later calls. The call that unpacks it needs the
// file, to copy or pack it, so it fails only if the module's interpreter opens it. The view does
// not see /tmp. Only Python searches a folder without its script, so Python gets a guard for that.

// withPythonGuard adds sandboxinit.PythonGuard to an environment.
func withPythonGuard(env []string) []string {
	const name = "PYTHONPATH="
	at := slices.IndexFunc(env, func(variable string) bool { return strings.HasPrefix(variable, name) })
	if at < 0 || env[at] == name {
		return lastValues(append(env, name+sandboxinit.PythonGuard))
	}
	return lastValues(append(env, env[at]+":"+sandboxinit.PythonGuard))
}

// loaders matches the files of the programs that load the modules with an ending unasked.
var loaders = func() map[string]*regexp.Regexp {
	all := map[string]*regexp.Regexp{}
	for programs, endings := range map[string]string{
		`python|pypy`: ".py .pyc .pth", `perl`: ".pm", `ruby`: ".rb", `node`: ".js .mjs .cjs .node", `php`: ".php",
		`lua`: ".lua", `tclsh|wish`: ".tcl", `java`: ".class .jar", `R$`: ".Rprofile", `python|pypy|perl|ruby|lua|R$`: ".so",
	} {
		for ending := range strings.FieldsSeq(endings) {
			all[ending] = regexp.MustCompile(`/(?:` + programs + `)[^/]*$`)
		}
	}
	return all
}()

// checkUnpacked returns an error if a process that opens a file would run a sender's code.
func (v *view) checkUnpacked(n *node, pid, flags uint32) error {
	if !v.guards.IsLate(n.fileID()) {
		return nil
	}

	for _, e := range n.names {
		loader := loaders[path.Ext(e.name)]
		if loader != nil && flags&openToExecute == 0 {
			if program := v.procLink(pid, "exe"); program != "" && !loader.MatchString(program) {
				continue
			}
		}

		at := e.dir.placeOf(e.name)
		if err := v.guards.CheckReplaced(at); err != nil {
			return err
		}
		if loader == nil {
			continue
		}

		label := v.typed.Label(at.Seen)
		if v.guards.Distrusts(at, &n.attr) || label == "" && isSearchedFrom(v.procLink(pid, "cwd"), e.dir.route(e.name)) {
			return errUnpacked(e.dir.below(e.name), label)
		}
	}
	return nil
}

// isSearchedFrom reports whether an interpreter may find a module because of its current directory.
func isSearchedFrom(current, module string) bool {
	rest, isBelow := strings.CutPrefix(module, current+"/")
	names := strings.Split(rest, "/")
	isPackage := len(names) == 2 && strings.HasPrefix(names[1], "__init__.")
	return isBelow && (len(names) == 1 || isPackage || slices.Contains([]string{"__pycache__", "node_modules"}, names[0]))
}

// procLink returns the target of a process's link in /proc, or "" if the node cannot read that.
func (p *Process) procLink(pid uint32, name string) string {
	<-p.hasDirs
	if p.dirs == nil {
		return ""
	}

	target, _ := os.Readlink(fmt.Sprintf("/proc/self/fd/%d/%d/%s", p.dirs[0], pid, name))
	return target
}
