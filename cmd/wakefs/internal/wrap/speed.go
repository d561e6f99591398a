package wrap

import (
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

// This file checks the options that make calls faster.

// checkWarm refuses a command that cannot be forked from a process which has made its imports.
func (b *builder) checkWarm() error {
	if !b.o.Warm {
		return nil
	}

	script := terminal.ScriptIndex(b.Command)
	switch {
	case !is(pythons, b.Command[0]) || script == 0:
		return usagef("--warm needs a script in Python, as in: -- python3 SCRIPT {file}")
	case len(placeholdersIn(strings.Join(slices.Concat(b.Command[:script+1], b.o.Env), " "))) > 0:
		return usagef("with --warm, the imports are made once for all files; pass {file} and the like after the script's name")
	case len(b.o.Servers) > 0 || b.o.Loopback:
		return usagef("--warm does not go with --server or --loopback, since each such call gets a new sandbox")
	}
	return nil
}

// checkAppends refuses a file that the command could not write.
func (b *builder) checkAppends() error {
	for _, name := range b.o.Append {
		rest := strings.TrimPrefix(strings.TrimPrefix(name, "{out}/"), terminal.Home)
		isKnown := filepath.IsLocal(rest) || b.o.sees(name) || b.labelOf(name) != ""
		if !isKnown || len(placeholdersIn(rest)) > 0 || !isPrintable(name) {
			return usagef("--append %s: name the file as the command does, such as '{out}/all.csv' or job.log; "+
				"for another folder in wakefs, add --write FOLDER", ShellWord(name))
		}
	}
	return nil
}

// appendGlob returns the word of //wake:append for a value of --append.
func (b *builder) appendGlob(name string) string {
	if path.IsAbs(name) && !b.o.sees(name) {
		name = b.labelOf(name)
	}

	dir := "${State}/"
	switch {
	case path.IsAbs(name):
		dir = ""
	case strings.HasPrefix(name, terminal.Home) && b.record.Home != terminal.Same:
		dir = "${State}/.home/"
	case strings.HasPrefix(name, terminal.Home):
	case strings.HasPrefix(name, "{out}/") || b.InResults:
		dir = "${Out}/**/"
	}

	name = strings.TrimPrefix(strings.TrimPrefix(name, "{out}/"), terminal.Home)
	return dir + strings.ReplaceAll(literalGlob(path.Clean(name)), `\*`, "*")
}
