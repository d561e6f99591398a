package terminal

import (
	"path"
	"slices"
	"strings"
)

// Owns reports whether one of the globs in Own matches a path, or a folder above it.
func (r *Record) Owns(p string) bool {
	for ; strings.Contains(p, "/"); p = p[:strings.LastIndexByte(p, '/')] {
		if slices.ContainsFunc(r.Own, func(glob string) bool { return glob == p || matches(glob, p) }) {
			return true
		}
	}
	return false
}

// HasProgram reports whether the terminal is known to have a program in its PATH.
func (r *Record) HasProgram(name string) bool {
	return strings.Contains(" "+r.Programs+" ", " "+name+" ")
}

func matches(glob, name string) bool {
	matched, _ := path.Match(glob, name) // a malformed glob matches nothing
	return matched
}

// SharedFolders are those in a home folder in which each program keeps a folder of its own.
var SharedFolders = []string{".config", ".local", ".local/lib", ".local/share", ".local/state"}

// Top returns the beginning of a path that a user would bring along or leave out as a whole.
func Top(p string) string {
	for end := len(Current); ; end++ {
		next := strings.IndexByte(p[end:], '/')
		if next < 0 {
			return p
		}
		end += next
		if !slices.Contains(SharedFolders, p[len(Current):end]) {
			return p[:end]
		}
	}
}

// caches are the names under which programs keep what they can make again, or do without.
var caches = []string{
	".git", ".cache", ".*_cache", "__pycache__", "*.pyc", ".ipynb_checkpoints", ".*history", ".wget-hsts", ".lesshst",
	".viminfo", ".rnd", ".Xauthority", ".ICEauthority", ".DS_Store",
}

// IsCache reports whether a command may miss a name of the terminal without harm.
func IsCache(name string) bool {
	return slices.ContainsFunc(caches, func(glob string) bool { return matches(glob, name) })
}

var codeExtensions = strings.Fields(`.py .pyc .pth .sh .bash .pl .pm .rb .js .mjs .cjs .node .php .r .lua .tcl .awk
	.class .jar .so`)

// IsCode reports whether programs run the content of a file with this name.
func IsCode(name string) bool {
	return slices.Contains(codeExtensions, strings.ToLower(path.Ext(name)))
}

// ScriptIndex returns the index of the script among the arguments of Python, or that of the module
// after -m. It returns 0 if there is neither.
func ScriptIndex(args []string) int {
	for i := 1; i < len(args); i++ {
		switch arg := args[i]; {
		case arg == "-m" && i+1 < len(args):
			return i + 1
		case arg == "-W" || arg == "-X":
			i++
		case strings.HasPrefix(arg, "-W") || strings.HasPrefix(arg, "-X"):
		case !strings.HasPrefix(arg, "-"):
			return i
		case arg == "-" || strings.Trim(arg[1:], "bBEIOPsuq") != "":
			return 0
		}
	}
	return 0
}
