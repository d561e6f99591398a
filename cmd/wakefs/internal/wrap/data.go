package wrap

import (
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/script"
)

// A run in the terminal changes the script's data as an edit does. This file finds the data that a
// deployment would change without the user's word.

// NewData returns the data files that the function would get with another content than they have in
// the deployed files, and that --with does not name. If nothing is deployed, the function's folder
// stands for those files.
func (o *Origin) NewData(deployed map[string]string) (names []string) {
	folder := filepath.Join(o.Dir, o.Options.Name)
	main, _ := readSmall(filepath.Join(folder, o.Options.Name+".go"))
	globs := script.CompanionsOf([]byte(main)).Globs
	files, _ := readDeclared(folder, globs) // the deployment reports the error
	if deployed == nil {
		deployed = files
	}
	if now, _ := o.present(); now != nil { // AddedOrRemoved reports the error
		files = now.Files
	}

	before, _ := terminal.Originals(deployed)
	after, _ := terminal.Originals(files)
	for _, name := range slices.Sorted(maps.Keys(after)) {
		text := after[name]
		isOwn := name == o.Options.Name+".go" || name == recordFile(o.Options.Name) || isNamesFile(name)
		if old, was := before[name]; isOwn || (was && old == text) || isCode(name, text) || terminal.IsCode(name) || isProgram(text) {
			continue
		}

		if below, inHome := strings.CutPrefix(name, terminal.HomeInState+"/"); inHome {
			name = terminal.Home + below
		}
		if !o.namesInWith(name) {
			names = append(names, name)
		}
	}
	return names
}

// namesInWith reports whether --with names a copy, or a folder above it.
func (o *Origin) namesInWith(name string) bool {
	localOf := func(word string) string {
		if below, inHome := strings.CutPrefix(word, terminal.Home); inHome {
			return filepath.Join(homeFolder(), below)
		}
		if path.IsAbs(word) {
			return word
		}
		return filepath.Join(o.Dir, word)
	}

	with := mapped(o.Options.With, localOf)
	for local, copied := range o.Copies { // a script may lie in another folder
		if copied == name && withinAny(local, with) {
			return true
		}
	}
	return withinAny(localOf(name), with)
}
