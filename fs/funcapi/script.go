package funcapi

import (
	"fmt"
	"strings"
)

// A Param is a package variable that each installation of a function may set without editing the
// source. Its values are text, as they appear in the file of script.ParamsFile.
type Param struct {
	Name     string   `json:"name"`
	Type     string   `json:"type"`             // string, int, float64 or bool
	Kind     string   `json:"kind,omitempty"`   // what a string holds: one of script.Kinds, or empty
	OneOf    []string `json:"one_of,omitempty"` // the choices, if Kind is oneof
	About    string   `json:"about,omitempty"`  // the variable's comment, on one line
	Default  string   `json:"default"`
	Required bool     `json:"required,omitempty"` // it has no default
	Value    string   `json:"value"`              // the explicit value, or else the default
	Set      bool     `json:"set,omitempty"`      // it has an explicit value
}

// A ScriptError is one reason why a script was rejected.
type ScriptError struct {
	File string
	Line int // from 1; 0 if the error concerns the whole script
	Col  int // from 1, in bytes
	Msg  string
}

func (e ScriptError) Error() string {
	if e.Line == 0 {
		return e.File + ": " + e.Msg
	}
	return fmt.Sprintf("%s:%d:%d: %s", e.File, e.Line, e.Col, e.Msg)
}

// ScriptErrors lists the reasons why a script was rejected, in source order. It is never empty.
type ScriptErrors []ScriptError

func (e ScriptErrors) Error() string {
	lines := make([]string, len(e))
	for i, err := range e {
		lines[i] = err.Error()
	}
	return strings.Join(lines, "\n")
}
