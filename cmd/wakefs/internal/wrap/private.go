package wrap

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

// The names of the author's files that have not come along are private. They go into a file of
// their own, which git ignores, and without which the function works too.

const namesEnding = ".terminal-names"

// namesFile returns the name of the record's private part among a function's files.
func namesFile(function string) string { return function + namesEnding }

// splitEntries gives the record the entries that the command needs, and returns the others. needed
// are the labels that the function had before the survey.
func (b *builder) splitEntries(needed map[string]bool) (private []terminal.Entry) {
	kept := terminal.NewKept(b.record.Keep, b.record.Listed...)
	for _, label := range slices.Sorted(maps.Keys(b.entries)) { // a folder precedes what it has
		e := b.entries[label]
		parent := label[:strings.LastIndexByte(label, '/')]
		isNamed := kept.Names(path.Base(label)) && (!strings.Contains(parent, "/") || needed[parent])

		if needed[label] || (e.Kind == terminal.Folder && (isNamed || slices.Contains(b.record.Own, label))) {
			needed[label] = true
			b.record.Entries = append(b.record.Entries, e)
		} else {
			private = append(private, e)
		}
	}
	return private
}

// HasPrivate reports whether a function's files include the private part of a record.
func HasPrivate(files map[string]string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(files)), isNamesFile)
}

// DropPrivate removes the private part of a record from a function's files.
func DropPrivate(files map[string]string) {
	maps.DeleteFunc(files, func(name, _ string) bool { return isNamesFile(name) })
}

// LacksPrivate reports whether a function's files have a record without its private part.
func LacksPrivate(files map[string]string) bool {
	for name, text := range files {
		if path.Ext(name) != recordFile("") {
			continue
		}
		record, err := terminal.Parse(text)
		if err == nil && record.Names != "" {
			return !HasPrivate(files)
		}
	}
	return false
}

func isNamesFile(name string) bool { return strings.HasSuffix(name, namesEnding) }
