package rt

import (
	"cmp"
	"fmt"
	htmltemplate "html/template"
	"slices"
	"strings"
	"sync"
	"text/template"
	"text/template/parse"
)

// Templates find fields and methods with package reflect, which does not know the script's methods
// and would expose those of package reflect itself. A template's parse tree is therefore rewritten
// before it is executed: .Name becomes (__member . "Name"), and values that are printed, ranged
// over or compared pass through functions that know the script's types (templatefuncs.go). Inside a
// template, values have the same form as in a script's interface. Errors quote the template's
// original text.

// tree describes a rewritten parse tree.
type tree struct {
	was map[string]string // maps positions in the rewritten tree to the original ones
}

var trees struct {
	sync.Mutex // held during a rewrite, so that the tree is not executed meanwhile
	changed    map[*parse.Tree]*tree
	missingKey map[any]string // each template's missingkey option, which has no getter
}

// text executes a text template by calling run; html does the same for an HTML template.
func (p *Program) text(t *template.Template, data any, run func(data any) error) error {
	var all []*parse.Tree
	missing := ""
	for _, x := range append(t.Templates(), t) {
		all = append(all, x.Tree)
		missing = cmp.Or(missing, missingKey(x))
	}
	return p.execute(all, func(f map[string]any) { t.Funcs(f) }, p.templateFuncs(missing, false), data, run)
}

func (p *Program) html(t *htmltemplate.Template, data any, run func(data any) error) error {
	var all []*parse.Tree
	missing := ""
	for _, x := range append(t.Templates(), t) {
		all = append(all, x.Tree)
		missing = cmp.Or(missing, missingKey(x))
	}
	return p.execute(all, func(f map[string]any) { t.Funcs(f) }, p.templateFuncs(missing, true), data, run)
}

func missingKey(t any) string {
	trees.Lock()
	defer trees.Unlock()
	return trees.missingKey[t]
}

// options records the options of a template.
func options(t any, list []string) {
	trees.Lock()
	defer trees.Unlock()
	if trees.missingKey == nil {
		trees.missingKey = map[any]string{}
	}
	for _, o := range list {
		if v, ok := strings.CutPrefix(o, "missingkey="); ok {
			trees.missingKey[t] = v
		}
	}
}

func (p *Program) execute(
	all []*parse.Tree, add func(map[string]any), funcs map[string]any, data any, run func(any) error,
) error {
	trees.Lock()
	add(funcs)
	for _, t := range all {
		rewriteLocked(t)
	}
	trees.Unlock()
	err := run(data)
	if e, ok := err.(template.ExecError); ok {
		return template.ExecError{Name: e.Name, Err: &placedError{p.renamed(places(all, e.Error())), e.Err}}
	}
	return err
}

// placedError is a template error with positions in the original text.
type placedError struct {
	text string
	err  error
}

func (e *placedError) Error() string { return e.text }
func (e *placedError) Unwrap() error { return e.err }

// nodeMark is the placeholder in an error message for the text of the template node that it
// concerns.
const nodeMark = "\x00"

func places(all []*parse.Tree, text string) string {
	trees.Lock()
	defer trees.Unlock()
	for _, t := range all {
		if c := trees.changed[t]; c != nil {
			for now, was := range c.was {
				nowAt, nowIn, _ := strings.Cut(now, "\x00")
				at, in, _ := strings.Cut(was, "\x00")
				head, rest, ok := strings.Cut(text, "at <"+nowIn+">: ")
				if before, isAt := strings.CutPrefix(head, "template: "+nowAt+": "); ok && isAt {
					for _, own := range []string{"__member", "__print"} {
						rest = strings.TrimPrefix(rest, "error calling "+own+": ")
					}
					if parts := strings.SplitN(rest, positionMark, 3); len(parts) == 3 {
						at, in, _ = strings.Cut(parts[1], "\x00")
						rest = parts[2]
					}
					rest = strings.Replace(strings.Replace(rest, "calling __", "calling ", 1), nodeMark, in, 1)
					rest = strings.Replace(rest, "number of args for __", "number of args for ", 1)
					if words := strings.Fields(in); len(words) > 1 {
						rest = strings.Replace(rest, calleeMark, words[1], 1)
					}
					return "template: " + at + ": " + before + "at <" + in + ">: " + rest
				}
			}
		}
	}
	return text
}

// rewriteLocked rewrites a tree, unless that has been done. The caller holds trees.
func rewriteLocked(t *parse.Tree) {
	if t == nil || t.Root == nil || trees.changed[t] != nil {
		return
	}
	if trees.changed == nil {
		trees.changed = map[*parse.Tree]*tree{}
	}
	c := &rewriter{Tree: t, tree: &tree{was: map[string]string{}}}
	trees.changed[t] = c.tree
	c.node(t.Root)
}

type rewriter struct {
	*parse.Tree
	*tree
}

// place returns the position and the text of a node.
func (c *rewriter) place(n parse.Node) string {
	at, in := c.ErrorContext(n)
	return at + "\x00" + in
}

// moved records that errors about the node now are to be reported at the position was.
func (c *rewriter) moved(now parse.Node, was string) {
	if place := c.place(now); place != was {
		c.was[place] = was
	}
}

func (c *rewriter) node(n parse.Node) {
	branch := func(b *parse.BranchNode, last string) {
		args := b.Pipe.Cmds[len(b.Pipe.Cmds)-1].Args
		was := c.place(args[len(args)-1])
		c.pipe(b.Pipe)
		cmd := command(b.Pipe.Pos, identifier(last))
		b.Pipe.Cmds = append(b.Pipe.Cmds, cmd)
		c.moved(cmd.Args[0], was)
		c.node(b.List)
		if b.ElseList != nil {
			c.node(b.ElseList)
		}
	}
	switch n := n.(type) {
	case *parse.ListNode:
		if n != nil {
			for _, x := range n.Nodes {
				c.node(x)
			}
		}
	case *parse.ActionNode:
		was := c.place(n)
		c.pipe(n.Pipe)
		if last := n.Pipe.Cmds[len(n.Pipe.Cmds)-1]; len(n.Pipe.Decl) == 0 && !escapes(last) {
			last := command(n.Pos, identifier("__print"))
			n.Pipe.Cmds = append(n.Pipe.Cmds, last)
			c.moved(last, was)
		}
	case *parse.IfNode:
		branch(&n.BranchNode, "__truth")
	case *parse.WithNode:
		branch(&n.BranchNode, "__truth")
	case *parse.RangeNode:
		branch(&n.BranchNode, "__range")
	case *parse.TemplateNode:
		c.pipe(n.Pipe)
	}
}

// escapes reports whether cmd is an escaper that html/template requires to be last. Its result is a
// string.
func escapes(cmd *parse.CommandNode) bool {
	fn, ok := cmd.Args[0].(*parse.IdentifierNode)
	return ok && (fn.Ident == "html" || fn.Ident == "urlquery")
}

func identifier(name string) parse.Node {
	return &parse.IdentifierNode{NodeType: parse.NodeIdentifier, Ident: name}
}

func command(at parse.Pos, args ...parse.Node) *parse.CommandNode {
	return &parse.CommandNode{NodeType: parse.NodeCommand, Pos: at, Args: args}
}

func pipe(at parse.Pos, args ...parse.Node) *parse.PipeNode {
	return &parse.PipeNode{NodeType: parse.NodePipe, Pos: at, Cmds: []*parse.CommandNode{command(at, args...)}}
}

// argFilters maps the template functions that inspect values to the function that prepares their
// arguments.
var argFilters = map[string]string{
	"eq": "__bare", "ne": "__bare", "lt": "__bare", "le": "__bare", "gt": "__bare", "ge": "__bare", "len": "__bare",
	"not": "__bare", "urlquery": "__print", "html": "__print", "js": "__print", "and": "__truth", "or": "__truth",
}

// builtin lists the predefined template functions, which handle constants themselves.
var builtin = map[string]bool{
	"eq": true, "ne": true, "lt": true, "le": true, "gt": true, "ge": true, "len": true, "not": true, "urlquery": true,
	"html": true, "js": true, "and": true, "or": true,
	"call": true, "index": true, "slice": true, "print": true, "printf": true, "println": true,
}

// placed wraps an argument so that it carries its position.
func placed(a parse.Node, place string) parse.Node {
	name := "__arg"
	switch a.(type) {
	case *parse.NumberNode, *parse.StringNode, *parse.BoolNode, *parse.NilNode:
		name = "__const"
	}
	return pipe(a.Position(), identifier(name), &parse.StringNode{
		NodeType: parse.NodeString, Pos: a.Position(), Quoted: fmt.Sprintf("%q", place), Text: place,
	}, a)
}

func (c *rewriter) pipe(p *parse.PipeNode) {
	if p == nil {
		return
	}
	var cmds []*parse.CommandNode
	for k, cmd := range p.Cmds {
		was := c.place(cmd)
		fn, _ := cmd.Args[0].(*parse.IdentifierNode)
		places := fn == nil || !builtin[fn.Ident] && !strings.HasPrefix(fn.Ident, "__")
		for i := len(cmd.Args) - 1; i >= 0; i-- {
			in := c.place(cmd.Args[i])
			if place := c.arg(cmd, i); place != "" {
				was = place
			}
			if places && i > 0 {
				cmd.Args[i] = placed(cmd.Args[i], in)
			}
			if i > 0 && fn != nil && argFilters[fn.Ident] != "" {
				cmd.Args[i] = pipe(cmd.Args[i].Position(), identifier(argFilters[fn.Ident]), cmd.Args[i])
			}
		}
		if fn != nil && (fn.Ident == "index" || fn.Ident == "slice") {
			place := c.place(fn)
			cmd.Args[0] = identifier("__" + fn.Ident).(*parse.IdentifierNode).SetPos(fn.Pos).SetTree(c.Tree)
			c.moved(cmd.Args[0], place)
		}
		// its last argument is the previous command's result
		if fn != nil && k > 0 && argFilters[fn.Ident] != "" {
			cmds = append(cmds, command(cmd.Pos, identifier(argFilters[fn.Ident])))
		}
		cmds = append(cmds, cmd)
		c.moved(cmd, was)
	}
	p.Cmds = cmds
}

// arg rewrites argument i of a command from .A.B to calls of __member. If i is 0, the last call
// receives the command's arguments, and arg returns its original position.
func (c *rewriter) arg(cmd *parse.CommandNode, i int) (place string) {
	old := cmd.Args[i]
	was, at := c.place(old), old.Position()
	if chain, ok := old.(*parse.ChainNode); ok {
		// errors name the node that was evaluated last
		if inner, ok := chain.Node.(*parse.PipeNode); ok {
			last := inner.Cmds[len(inner.Cmds)-1].Args
			was = c.place(last[len(last)-1])
		}
	}
	base, names := c.split(old)
	for k, name := range names {
		args := []parse.Node{
			identifier("__member"), base,
			&parse.StringNode{NodeType: parse.NodeString, Pos: at, Quoted: fmt.Sprintf("%q", name), Text: name},
		}
		if i == 0 && k == len(names)-1 {
			cmd.Args = append(args, cmd.Args[1:]...)
			return was
		}
		inner := pipe(at, args...)
		c.moved(inner.Cmds[0], was)
		base = inner
	}
	if len(names) > 0 {
		cmd.Args[i] = base
	}
	return ""
}

// split splits .A.B into its base and its field names.
func (c *rewriter) split(n parse.Node) (base parse.Node, names []string) {
	switch n := n.(type) {
	case *parse.FieldNode:
		return &parse.DotNode{NodeType: parse.NodeDot, Pos: n.Pos}, n.Ident
	case *parse.VariableNode:
		return &parse.VariableNode{NodeType: parse.NodeVariable, Pos: n.Pos, Ident: slices.Clone(n.Ident[:1])}, n.Ident[1:]
	case *parse.ChainNode:
		if p, ok := n.Node.(*parse.PipeNode); ok {
			c.pipe(p)
		}
		return n.Node, n.Field
	case *parse.PipeNode:
		c.pipe(n)
	}
	return nil, nil
}
