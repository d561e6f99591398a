// Package wrap writes the function around an existing script in Python, shell or another
// interpreted language, for `wakefs function new --run`.
//
// The function is an ordinary one, which its user may edit: a Go file that runs the interpreter,
// and copies of the script and of the files that the script mentions (neighbors.go). What a script
// has in a terminal and lacks in the sandbox becomes a warning (machine.go).
package wrap

import (
	"bytes"
	_ "embed"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"text/template"
	"unicode/utf8"

	"github.com/wakefs/wakefs/triggers/script"
)

// Options describe a function.
type Options struct {
	Name    string // an identifier
	Script  string // the path of the script on this machine
	In, Out string // the defaults of its folders
	Match   string // a glob for the names of its input files
	Flat    bool   // the results of files in subfolders go into Out too
}

// A Function is what New has made.
type Function struct {
	Files map[string]string // by path relative to its folder

	// Unfit are the files that the script mentions and that a version cannot hold, by their paths
	// on this machine. They belong into State.
	Unfit []string
	State string
	// Unmentioned are the other names beside the script.
	Unmentioned []string
	// Printed is the ending of the results that have what the script prints, or "".
	Printed string
	// Option precedes the folder for its results, unless it is "".
	Option string
	// NodeFlags are what a node needs to run it, if that is more than its directives say.
	NodeFlags string
	Warnings  []string
}

//go:embed function.go.tmpl
var functionText string

var functionTemplate = template.Must(template.New("").Funcs(template.FuncMap{
	"quote": strconv.Quote, "glob": literalGlob,
}).Parse(functionText))

// New reads a script and its neighbors, and returns the function around it.
func New(o Options) (*Function, error) {
	text, err := os.ReadFile(o.Script)
	if err != nil {
		return nil, err
	}
	if !utf8.Valid(text) || bytes.IndexByte(text, 0) >= 0 {
		return nil, fmt.Errorf("%s is not a script in UTF-8; for a compiled program, see \"Running programs\" "+
			"in the manual, or write a shell script that calls it", o.Script)
	}
	main := filepath.Base(o.Script)
	if !fitsVersion(main) || len(text) > room {
		return nil, fmt.Errorf("%s cannot be part of a function: it must have less than 1 MB, and a name that "+
			"is not hidden and does not end in .go, .params or .lock", o.Script)
	}
	in, err := interpreterOf(main, string(text))
	if err != nil {
		return nil, err
	}

	found, err := findNeighbors(filepath.Dir(o.Script), main, string(text), o.Name)
	if err != nil {
		return nil, err
	}
	f := &Function{
		Files: found.files, Unfit: found.unfit, Unmentioned: found.unmentioned,
		State: path.Join("/state", o.Name), NodeFlags: in.nodeFlags(), Warnings: machineWarnings(found.files, o),
	}

	f.Option = optionForResults(string(text))
	if !mayUseResults(found.files) {
		f.Printed = ".txt"
	}

	var src strings.Builder
	err = functionTemplate.Execute(&src, map[string]any{
		"O": o, "Main": main, "Interpreter": in.name, "Flags": in.flags, "Files": found.declared,
		"State": f.State, "Zone": localZone(), "Printed": f.Printed, "Option": f.Option,
		"FixedNames": fixedNames(found.files),
	})
	if err != nil {
		return nil, err
	}
	f.Files[o.Name+".go"] = src.String()
	if _, err := script.Parse(o.Name, f.Files); err != nil {
		return nil, fmt.Errorf("the function would be refused; check --in, --out and --match: %w", err)
	}
	return f, nil
}

// literalGlob returns the word of a directive that matches just this name, or all below it if it
// ends in a slash.
func literalGlob(name string) string {
	var b strings.Builder
	for _, r := range name {
		if strings.ContainsRune(`\*?[]{}!"$ `, r) {
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
	if strings.HasSuffix(name, "/") {
		b.WriteString("**")
	}
	return b.String()
}
