package wrap

import (
	"fmt"
	"os"
	"path"
	"strings"

	"github.com/wakefs/wakefs/triggers/script"
)

// An interpreter is the program that runs a script.
type interpreter struct {
	name  string
	flags []string
	file  string // where it is, unless a node finds it by its name
}

// byExtension has the interpreters of scripts without a "#!" line.
var byExtension = map[string]string{
	".py": "python3", ".sh": "bash", ".bash": "bash", ".pl": "perl", ".rb": "ruby", ".js": "node", ".mjs": "node",
	".php": "php", ".r": "Rscript", ".lua": "lua", ".tcl": "tclsh",
}

// interpreterOf finds the interpreter as a terminal would, by the script's first line.
func interpreterOf(name, text string) (interpreter, error) {
	first, _, _ := strings.Cut(text, "\n")
	line, hasLine := strings.CutPrefix(first, "#!")
	words := strings.Fields(line)
	if !hasLine || len(words) == 0 {
		words = []string{byExtension[strings.ToLower(path.Ext(name))]}
	}
	if path.Base(words[0]) == "env" && len(words) > 1 {
		words = words[1:]
		if words[0] == "-S" && len(words) > 1 {
			words = words[1:]
		}
	}

	in := interpreter{name: path.Base(words[0]), flags: words[1:]}
	if script.CheckProgramName(in.name) != nil {
		return in, fmt.Errorf("cannot tell what runs %s; give it a first line such as #!/usr/bin/env python3", name)
	}

	environment := os.Getenv("VIRTUAL_ENV")
	switch {
	case path.IsAbs(words[0]) && !isSystemPath(words[0]):
		in.file = words[0]
	case !path.IsAbs(words[0]) && strings.HasPrefix(in.name, "python") && environment != "":
		in.file = path.Join(environment, "bin", in.name)
	}
	return in, nil
}

// nodeFlags returns the flags that show a node an interpreter outside the system's folders, with
// the installation whose bin folder has it.
func (in *interpreter) nodeFlags() string {
	if in.file == "" {
		return ""
	}
	return fmt.Sprintf("--allow-run %s --run-path %s", ShellWord(in.name+"="+in.file), ShellWord(path.Dir(path.Dir(in.file))))
}

// ShellWord quotes a word for a command that the user is to paste.
func ShellWord(word string) string {
	plain := func(r rune) bool {
		return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || strings.ContainsRune("_-+=./,:@", r)
	}
	if !strings.ContainsFunc(word, func(r rune) bool { return !plain(r) }) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
