package wrap

import (
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// This file tells what the syntax of a shell script says about the absolute paths in it.

// A use is one place at which a script names a path.
type use struct {
	kind useKind
	// branches are the conditions, loops and functions in which it stands, from the outside.
	branches []syntax.Node
}

type useKind int

const (
	useUnknown useKind = iota // it may read the path
	useWrite
	useReplace
	useRemove
)

// noteUse notes a word that visit has reached, if it is a path.
func (s *shellScript) noteUse(word *syntax.Word, p string) {
	if !path.IsAbs(p) {
		return
	}

	var u use
	for _, node := range s.open {
		switch node := node.(type) {
		case *syntax.IfClause, *syntax.CaseItem, *syntax.ForClause, *syntax.WhileClause, *syntax.FuncDecl:
			u.branches = append(u.branches, node)
		case *syntax.BinaryCmd:
			if node.Op != syntax.Pipe && word.Pos().After(node.OpPos) {
				u.branches = append(u.branches, node)
			}
		}
	}

	switch parent := s.open[len(s.open)-1].(type) {
	case *syntax.Assign: // the variable's uses count
		return
	case *syntax.Redirect:
		u.kind = redirects[parent.Op]
	case *syntax.CallExpr:
		u.kind = useBy(path.Base(s.expand(parent.Args[0].Parts)), word == parent.Args[len(parent.Args)-1])
	}
	s.uses[path.Clean(p)] = append(s.uses[path.Clean(p)], u)
}

var redirects = map[syntax.RedirOperator]useKind{
	syntax.RdrOut: useReplace, syntax.RdrClob: useReplace, syntax.RdrAll: useReplace, syntax.AppOut: useWrite, syntax.AppAll: useWrite,
}

// isMessage reports whether a word that visit has reached is a text that the script only prints,
// such as its usage. Several lines in a variable count where that variable is used.
func (s *shellScript) isMessage(value string) bool {
	if _, isAssigned := s.open[len(s.open)-1].(*syntax.Assign); isAssigned {
		return strings.Contains(value, "\n")
	}

	var statement *syntax.Stmt
	for _, node := range s.open {
		switch node := node.(type) {
		case *syntax.Stmt:
			statement = node
		case *syntax.CmdSubst, *syntax.ProcSubst:
			return false
		case *syntax.BinaryCmd:
			if node.Op == syntax.Pipe || node.Op == syntax.PipeAll {
				return false
			}
		}
	}

	call, isCall := statement.Cmd.(*syntax.CallExpr)
	isSaved := slices.ContainsFunc(statement.Redirs, func(r *syntax.Redirect) bool { return redirects[r.Op] != useUnknown })
	if !isCall || len(call.Args) == 0 || isSaved || !strings.Contains(value, " ") {
		return false
	}
	program := call.Args[0].Lit()
	return program == "echo" || program == "printf" || (program == "cat" && strings.Contains(value, "\n"))
}

// useBy returns what a program does with one of its arguments.
func useBy(program string, isLast bool) useKind {
	switch {
	case program == "rm" || (program == "mv" && !isLast):
		return useRemove
	case is(`mkdir|tee|touch`, program) || (is(`cp|mv|ln|install|rsync`, program) && isLast):
		return useWrite
	}
	return useUnknown
}

// writes reports whether the script is known to write at or below a path.
func (s *shellScript) writes(p string) bool {
	for at, uses := range s.uses {
		if strings.HasPrefix(at, p) && slices.ContainsFunc(uses, func(u use) bool { return u.kind == useWrite || u.kind == useReplace }) {
			return true
		}
	}
	return false
}

// isScratch reports whether no run can read what an earlier one has left at a path: the script
// replaces it first, removes it or a folder above it, or only writes a log there.
func (s *shellScript) isScratch(p string) bool {
	uses := s.uses[p]
	if len(uses) == 0 {
		return false
	}

	// A branch that has only the removal may be an option to reset the script.
	coversAll := func(u use) bool {
		return !slices.ContainsFunc(uses, func(other use) bool {
			return len(other.branches) < len(u.branches) || !slices.Equal(other.branches[:len(u.branches)], u.branches)
		})
	}
	for at := p; at != "/"; at = path.Dir(at) {
		if slices.ContainsFunc(s.uses[at], func(u use) bool { return u.kind == useRemove && coversAll(u) }) {
			return true
		}
	}

	isRead := slices.ContainsFunc(uses, func(u use) bool { return u.kind == useUnknown })
	return (uses[0].kind == useReplace && coversAll(uses[0])) || (path.Ext(p) == ".log" && !isRead)
}
