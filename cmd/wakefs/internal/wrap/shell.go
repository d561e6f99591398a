package wrap

import (
	"cmp"
	"path"
	"regexp"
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
	operands  []string // the words that are not messages
	variables []string // those that it reads and has not set

	values    map[string]string
	functions []string
	assigned  map[string][][]syntax.Node // for each variable, the conditions of its assignments
	uses      map[string][]use           // of each absolute path, in order; see shellpaths.go
	open      []syntax.Node              // the nodes that visit is in, from the outside
}

// parseShell reads a script. home is $HOME.
//
// The parser refuses some texts that bash runs, such as $((cd x; ls) | wc -l). So the first line of
// a statement with an error is read as a list of simple commands, and parsing resumes at the next.
func parseShell(text, home string) *shellScript {
	s := &shellScript{values: map[string]string{"TMPDIR": "/tmp", "HOME": cmp.Or(home, computed)}, uses: map[string][]use{}}
	s.assigned = map[string][][]syntax.Node{}
	for rest := s.read(text); rest != ""; rest = s.read(rest) {
		var line string
		line, rest, _ = strings.Cut(strings.TrimLeft(rest, " \t\n;"), "\n")
		if strings.HasPrefix(line, "#") {
			continue
		}
		for _, simple := range betweenCommands.Split(strings.ReplaceAll(line, `"`, ""), -1) {
			s.read(simple)
		}
	}

	s.programs = slices.DeleteFunc(s.programs, func(name string) bool { return slices.Contains(s.functions, name) })
	return s
}

var betweenCommands = regexp.MustCompile(`(?:^|\$?[();|&\x60])\s*(?:(?:if|then|elif|else|while|until|do|!)\s+)*`)

// read reads the statements up to the first error, and returns the text that follows them.
func (s *shellScript) read(text string) (rest string) {
	rest = text
	for statement, err := range syntax.NewParser().StmtsSeq(strings.NewReader(text)) {
		if err != nil {
			return rest
		}
		syntax.Walk(statement, s.visit)
		rest = text[min(int(statement.End().Offset()), len(text)):]
	}
	return ""
}

func (s *shellScript) visit(node syntax.Node) bool {
	switch node := node.(type) {
	case nil:
		s.open = s.open[:len(s.open)-1]
		return true
	case *syntax.FuncDecl:
		if node.Name != nil {
			s.functions = append(s.functions, node.Name.Value)
		}
	case *syntax.WordIter:
		s.noteAssigned(node.Name.Value, node)
	case *syntax.Assign:
		if node.Name != nil && node.Value != nil {
			s.open = append(s.open, node)
			syntax.Walk(node.Value, s.visit)
			s.open = s.open[:len(s.open)-1]
			s.values[node.Name.Value] = s.expand(node.Value.Parts)
			s.noteAssigned(node.Name.Value, node)
			return false
		}
		if node.Name != nil && !node.Naked && !node.Append {
			s.noteAssigned(node.Name.Value, node)
		}
	case *syntax.ParamExp:
		if node.Param != nil {
			s.noteRead(node.Param.Value, node)
		}
	case *syntax.Word:
		value := s.expand(node.Parts)
		s.words = append(s.words, value)
		if !s.isMessage(value) {
			s.operands = append(s.operands, value)
		}
		s.noteUse(node, value)
		if s.isInArithmetic() && node.Lit() != "" {
			s.noteRead(node.Lit(), node) // as in $((100 + VAT))
		}
	case *syntax.CallExpr:
		command := s.expandAll(node.Args)
		s.programs = append(s.programs, startedBy(command)...)
		for i := 1; i < len(command); i++ {
			switch command[0] {
			case "read":
				s.noteAssigned(command[i], node)
			case "printenv":
				addOnce(&s.variables, command[i])
			}
		}
	}
	s.open = append(s.open, node)
	return true
}

// conditions returns the branches of if and case, and the right sides of && and ||, that visit is
// in at a node.
func (s *shellScript) conditions(at syntax.Node) []syntax.Node {
	return slices.DeleteFunc(slices.Clone(s.open), func(node syntax.Node) bool {
		switch node := node.(type) {
		case *syntax.IfClause, *syntax.CaseItem:
			return false
		case *syntax.BinaryCmd:
			return node.Op != syntax.AndStmt && node.Op != syntax.OrStmt || !at.Pos().After(node.OpPos)
		}
		return true
	})
}

func (s *shellScript) noteAssigned(variable string, at syntax.Node) {
	s.assigned[variable] = append(s.assigned[variable], s.conditions(at))
}

// noteRead notes a variable unless the script has set it on the way to a node.
func (s *shellScript) noteRead(variable string, at syntax.Node) {
	here := s.conditions(at)
	isOnTheWay := func(there []syntax.Node) bool {
		return len(there) <= len(here) && slices.Equal(there, here[:len(there)])
	}
	if !slices.ContainsFunc(s.assigned[variable], isOnTheWay) {
		addOnce(&s.variables, variable)
	}
}

func (s *shellScript) isInArithmetic() bool {
	switch s.open[len(s.open)-1].(type) {
	case *syntax.ArithmExp, *syntax.ArithmCmd, *syntax.BinaryArithm, *syntax.UnaryArithm, *syntax.ParenArithm:
		return true
	}
	return false
}

func (s *shellScript) expandAll(words []*syntax.Word) (values []string) {
	for _, word := range words {
		values = append(values, s.expand(word.Parts))
	}
	return values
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
