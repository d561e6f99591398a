package wrap

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// computed stands in a word for a part whose value only a call knows.
const computed = "$"

// A shellScript is what the text of a script says for certain.
type shellScript struct {
	programs  []string // the names and paths that it starts or sources
	words     []string // with the values that it gives its variables
	variables []string // those that it reads and has not set

	values    map[string]string
	functions []string
}

// parseShell reads a script up to its first syntax error, as a shell does. home is $HOME.
func parseShell(text, home string) *shellScript {
	s := &shellScript{values: map[string]string{"TMPDIR": "/tmp", "HOME": cmp.Or(home, computed)}}
	for statement, err := range syntax.NewParser().StmtsSeq(strings.NewReader(text)) {
		if err != nil {
			break
		}
		syntax.Walk(statement, s.visit)
	}

	s.programs = slices.DeleteFunc(s.programs, func(name string) bool { return slices.Contains(s.functions, name) })
	return s
}

func (s *shellScript) visit(node syntax.Node) bool {
	switch node := node.(type) {
	case *syntax.FuncDecl:
		if node.Name != nil {
			s.functions = append(s.functions, node.Name.Value)
		}
	case *syntax.Assign:
		if node.Name != nil && node.Value != nil {
			syntax.Walk(node.Value, s.visit)
			s.values[node.Name.Value] = s.expand(node.Value.Parts)
			return false
		}
	case *syntax.ParamExp:
		if node.Param != nil && s.values[node.Param.Value] == "" {
			addOnce(&s.variables, node.Param.Value)
		}
	case *syntax.Word:
		s.words = append(s.words, s.expand(node.Parts))
	case *syntax.CallExpr:
		var command []string
		for _, word := range node.Args {
			command = append(command, s.expand(word.Parts))
		}
		s.programs = append(s.programs, startedBy(command)...)
	}
	return true
}

// expand returns the value of a word.
func (s *shellScript) expand(parts []syntax.WordPart) (value string) {
	for _, part := range parts {
		switch part := part.(type) {
		case *syntax.Lit:
			value += part.Value
		case *syntax.SglQuoted:
			value += part.Value
		case *syntax.DblQuoted:
			value += s.expand(part.Parts)
		case *syntax.ParamExp:
			value += s.valueOf(part)
		default:
			value += computed
		}
	}
	return value[:min(len(value), maxWord)]
}

// maxWord limits the value of a word, in bytes. Each line of a script could double it.
const maxWord = 4096

// valueOf knows $NAME and ${NAME:-DEFAULT}.
func (s *shellScript) valueOf(p *syntax.ParamExp) string {
	if p.Param == nil || p.Length || p.Excl || p.Index != nil || p.Slice != nil || p.Repl != nil {
		return computed
	}
	if p.Exp == nil {
		return cmp.Or(s.values[p.Param.Value], computed)
	}

	defaults := []syntax.ParExpOperator{syntax.DefaultUnset, syntax.DefaultUnsetOrNull, syntax.AssignUnset, syntax.AssignUnsetOrNull}
	if p.Exp.Word == nil || !slices.Contains(defaults, p.Exp.Op) {
		return computed
	}
	return cmp.Or(s.values[p.Param.Value], s.expand(p.Exp.Word.Parts))
}

// startedBy returns the words of a command that may be programs, also in the code of `sh -c`.
func startedBy(command []string) (programs []string) {
	if len(command) == 0 {
		return nil
	}

	programs = strings.Fields(command[0]) // a variable may have options too
	programs = programs[:min(len(programs), 1)]
	if is(launchers+`|parallel|exec|command|source|\.`, path.Base(command[0])) {
		programs = append(programs, command[1:]...)
	}
	for i, l := range inlineCode(command) {
		if l.programs == shells {
			programs = append(programs, parseShell(command[i], "").programs...)
		}
	}
	return programs
}
