package wrap

import (
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

// This file checks the options that make calls faster.

// chooseWarm makes a script warm if it imports a large library, and refuses --warm for a command
// that cannot be. It needs the function's Files.
func (b *builder) chooseWarm() error {
	switch {
	case b.o.Warm && b.o.NoWarm:
		return usagef("--warm does not go with --no-warm")
	case b.o.Warm:
		b.Warm = true
		return b.checkWarm()
	}

	b.Warm = !b.o.NoWarm && b.checkWarm() == nil && b.importsLargeLibrary()
	return nil
}

// checkWarm refuses a command that cannot be forked from a process which has made its imports.
func (b *builder) checkWarm() error {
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

// largeImport matches a statement at the top level that imports a large library. It decides only
// the speed: the warm parent parses the script, and imports no more than is safe.
var largeImport = regexp.MustCompile(`(?m)(?:^\x{FEFF}?|; *)(?:from +|import +(?:[^#;\n]*, *)?)(?:` +
	strings.Join(terminal.LargeLibraries, "|") + `)\b`)

// importsLargeLibrary looks at the script, and at the modules that are copied with it.
func (b *builder) importsLargeLibrary() bool {
	script := b.Command[terminal.ScriptIndex(b.Command)]
	for name, text := range b.Files {
		if (path.Ext(name) == ".py" || path.Base(name) == path.Base(script)) && largeImport.MatchString(text) {
			return true
		}
	}

	text, _ := readSmall(script) // it may be read in place
	return largeImport.MatchString(text)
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
