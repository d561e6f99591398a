package wake_test

import (
	"cmp"
	"flag"
	"fmt"
	"go/ast"
	"go/doc"
	"go/doc/comment"
	"go/format"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write docs/reference/API.md")

// forHosts are the names that only a node or a test double needs.
var forHosts = strings.Fields(`Attr Change Commands Dialer End Host HostConn HostFile Invocation Monitor NewContext
	OpenFlag Outbound XattrFlag`)

func TestPageOfAPIIsCurrent(t *testing.T) {
	const file = "../../docs/reference/API.md"
	want := newPage(t).render()
	if *rewrite {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	if got, err := os.ReadFile(file); err != nil || string(got) != want {
		t.Errorf("docs/reference/API.md is out of date (%v); run `make docs`", err)
	}
}

// page turns the package's comments into Markdown.
type page struct {
	strings.Builder
	t     *testing.T
	files *token.FileSet
	pkg   *doc.Package
}

func newPage(t *testing.T) *page {
	p := &page{t: t, files: token.NewFileSet()}
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}

	var parsed []*ast.File
	for _, name := range names {
		f, err := parser.ParseFile(p.files, name, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		parsed = append(parsed, f)
	}
	if p.pkg, err = doc.NewFromFiles(p.files, parsed, "github.com/wakefs/wakefs/triggers/wake"); err != nil {
		t.Fatal(err)
	}
	return p
}

func (p *page) render() string {
	types := slices.DeleteFunc(p.pkg.Types, func(t *doc.Type) bool { return slices.Contains(forHosts, t.Name) })
	first := map[string]int{"Event": -2, "Context": -1}
	slices.SortStableFunc(types, func(a, b *doc.Type) int { return cmp.Compare(first[a.Name], first[b.Name]) })

	p.WriteString("# Package wake\n\n<!-- Generated from triggers/wake; see CONTRIBUTING.md. -->\n\n")
	p.WriteString("[Function details](FUNCTIONS.md#methods-by-purpose) lists the methods by their purpose.\n\n")
	for _, t := range types {
		fmt.Fprintf(p, "[%s](#%s) ·\n", t.Name, strings.ToLower(t.Name))
	}
	p.WriteString("[Functions](#functions) ·\n[Constants and errors](#constants-and-errors)\n\n")
	p.comment(p.pkg.Doc)

	for _, t := range types {
		fmt.Fprintf(p, "## %s\n\n", t.Name)
		p.code(t.Decl)
		p.comment(t.Doc)
		p.values(t.Consts)
		p.functions("", t.Funcs)
		p.functions(t.Name+".", t.Methods)
	}
	p.WriteString("## Functions\n\n")
	p.functions("", p.pkg.Funcs)
	p.WriteString("## Constants and errors\n\n")
	p.values(slices.Concat(p.pkg.Consts, p.pkg.Vars))
	return strings.TrimSuffix(p.String(), "\n")
}

func (p *page) functions(prefix string, list []*doc.Func) {
	for _, f := range list {
		if slices.Contains(forHosts, f.Name) {
			continue
		}

		fmt.Fprintf(p, "### %s%s\n\n", prefix, f.Name)
		p.code(f.Decl)
		p.comment(f.Doc)
	}
}

func (p *page) values(list []*doc.Value) {
	for _, v := range list {
		p.code(v.Decl)
		p.comment(v.Doc)
	}
}

func (p *page) code(declaration ast.Node) {
	p.WriteString("```go\n")
	if err := format.Node(p, p.files, declaration); err != nil {
		p.t.Fatal(err)
	}
	p.WriteString("\n```\n\n")
}

func (p *page) comment(text string) {
	printer := comment.Printer{
		HeadingLevel: 2,
		HeadingID:    func(*comment.Heading) string { return "" },
		DocLinkURL: func(l *comment.DocLink) string {
			isMethod := l.ImportPath == "" && l.Recv == "Context"
			if !isMethod {
				return ""
			}
			return "#" + strings.ToLower(l.Recv+l.Name)
		},
	}
	if text == "" {
		return
	}

	for line := range strings.Lines(string(printer.Markdown(p.pkg.Parser().Parse(text)))) {
		p.wrap(line)
	}
	p.WriteString("\n")
}

// wrap writes a line of Markdown, and breaks it at 100 columns unless it is code.
func (p *page) wrap(line string) {
	const width = 100
	indent := ""
	if strings.HasPrefix(line, "  - ") {
		indent = "    "
	}

	for len(line) > width+1 && line[0] != '\t' {
		at := strings.LastIndexByte(line[:width+1], ' ')
		if at <= len(indent) {
			break
		}
		p.WriteString(line[:at] + "\n")
		line = indent + line[at+1:]
	}
	p.WriteString(line)
}
