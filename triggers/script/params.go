package script

import (
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/fs/funcapi"
)

// param is a Param with its place in the source.
type param struct {
	funcapi.Param
	decl      *ast.ValueSpec
	directive token.Pos
	named     bool // its default has nameReference
}

// nameReference stands for the function's name in the default of a folder. Only deploying settles
// that name.
const nameReference = "${function}"

const paramDirective = prefix + "param"

// Params returns the parameters of a script with their values. Unlike Parse, it accepts required
// parameters without a value. If only values are wrong, it returns the parameters with the error.
func Params(name string, files map[string]string) ([]funcapi.Param, error) {
	s, err := parseFiles(token.NewFileSet(), name, files)
	if err != nil {
		return nil, err
	}
	s.declareParams()
	if err := s.err(); err != nil {
		return nil, err
	}
	s.readValues()
	return s.exportParams(), s.err()
}

func (s *source) exportParams() []funcapi.Param {
	var all []funcapi.Param
	for _, p := range s.params {
		all = append(all, p.Param)
	}
	return all
}

// configure gives the script's parameters their values.
func (s *source) configure() {
	s.declareParams()
	if len(s.errs) > 0 {
		return
	}
	s.readValues()
	if len(s.errs) > 0 {
		return
	}
	for _, p := range s.params {
		if p.Set || p.named {
			p.initialize()
		} else if p.Required {
			s.errorf(p.decl.Pos(), "the parameter %s has no value: pass --set %[1]s=VALUE, or add \"%[1]s: VALUE\" to %s",
				p.Name, ParamsFile(s.name))
		}
	}
}

// param returns the parameter with this name, or nil.
func (s *source) param(name string) *param {
	i := slices.IndexFunc(s.params, func(p *param) bool { return p.Name == name })
	if i < 0 {
		return nil
	}
	return s.params[i]
}

// unknownParam explains that the script has no parameter with this name.
func (s *source) unknownParam(name string) string {
	var known []string
	for _, p := range s.params {
		known = append(known, p.Name)
	}
	text := s.name + " has no parameter " + strconv.Quote(name)
	if len(known) == 0 {
		return text + ", nor any other"
	}
	return text + DidYouMean(name, known) + "; it has " + strings.Join(known, ", ")
}

// declareParams finds the package variables whose comments have the directive.
func (s *source) declareParams() {
	for _, f := range s.files {
		for _, decl := range f.Decls {
			vars, ok := decl.(*ast.GenDecl)
			if !ok || vars.Tok != token.VAR {
				continue
			}
			for _, spec := range vars.Specs {
				v := spec.(*ast.ValueSpec)
				doc := v.Doc
				if !vars.Lparen.IsValid() {
					doc = vars.Doc
				}
				s.declareParam(v, doc)
			}
		}
	}
}

// maxParams limits the parameters of one script.
const maxParams = 200

func (s *source) declareParam(v *ast.ValueSpec, doc *ast.CommentGroup) {
	if doc == nil {
		return
	}
	i := slices.IndexFunc(doc.List, func(c *ast.Comment) bool { return strings.Fields(c.Text)[0] == paramDirective })
	if i < 0 {
		return
	}
	if len(s.params) == maxParams {
		s.errorf(v.Pos(), "a function may have at most %d parameters", maxParams)
		return
	}
	p := &param{decl: v, directive: doc.List[i].Pos()}
	p.Name = v.Names[0].Name
	p.About = strings.Join(strings.Fields(doc.Text()), " ")
	s.params = append(s.params, p)
	if !p.readDeclaration() {
		s.errorf(v.Pos(), "a parameter is one variable of type string, int, float64 or bool, with a literal or no value, "+
			`as in var In = "/inbox" or var Days int`)
		return
	}
	if err := setKind(&p.Param, strings.Fields(doc.List[i].Text)[1:]); err != nil {
		s.errorf(p.directive, "%v", err)
		return
	}
	if p.Required {
		return
	}

	if p.Kind == "folder" && strings.Contains(p.Default, nameReference) {
		p.named = true
		p.Default = strings.ReplaceAll(p.Default, nameReference, s.name)
	}

	var err error
	if p.Value, err = CheckValue(&p.Param, p.Default); err != nil {
		s.errorf(v.Pos(), "the default of %s: %v", p.Name, err)
	}
	p.Default = p.Value
}

// literalTypes has the type that a variable gets from each kind of literal.
var literalTypes = map[constant.Kind]string{
	constant.String: "string", constant.Int: "int", constant.Float: "float64", constant.Bool: "bool",
}

// readDeclaration sets Type, Default and Required, and reports whether the declaration is valid.
func (p *param) readDeclaration() bool {
	v := p.decl
	if len(v.Names) != 1 || len(v.Values) > 1 || p.Name == "_" {
		return false
	}
	if v.Type != nil {
		p.Type = types.ExprString(v.Type)
	}
	p.Required = len(v.Values) == 0
	if p.Required {
		return slices.Contains(slices.Collect(maps.Values(literalTypes)), p.Type)
	}
	value := literalValue(v.Values[0])
	if p.Type == "float64" {
		value = constant.ToFloat(value)
	}
	switch value.Kind() {
	case constant.Unknown:
		return false
	case constant.String:
		p.Default = constant.StringVal(value)
	case constant.Float:
		f, _ := constant.Float64Val(value) // it is rounded as by the compiler
		p.Default = strconv.FormatFloat(f, 'g', -1, 64)
	default:
		p.Default = value.ExactString()
	}
	if p.Type == "" {
		p.Type = literalTypes[value.Kind()]
	}
	return p.Type == literalTypes[value.Kind()]
}

// literalValue returns the value of a string, a number, true or false. Other values are unknown.
func literalValue(e ast.Expr) constant.Value {
	switch e := e.(type) {
	case *ast.BasicLit:
		if e.Kind != token.CHAR && e.Kind != token.IMAG {
			return constant.MakeFromLiteral(e.Value, e.Kind, 0)
		}
	case *ast.Ident:
		if e.Name == "true" || e.Name == "false" {
			return constant.MakeBool(e.Name == "true")
		}
	case *ast.UnaryExpr:
		x := literalValue(e.X)
		if e.Op == token.SUB && (x.Kind() == constant.Int || x.Kind() == constant.Float) {
			return constant.UnaryOp(token.SUB, x, 0)
		}
	}
	return constant.MakeUnknown()
}

// initialize makes the parameter's value the initializer of its variable.
func (p *param) initialize() {
	at := p.decl.Pos()
	digits, negative := strings.CutPrefix(p.Value, "-")
	var e ast.Expr
	switch p.Type {
	case "string":
		e, negative = &ast.BasicLit{ValuePos: at, Kind: token.STRING, Value: strconv.Quote(p.Value)}, false
	case "int":
		e = &ast.BasicLit{ValuePos: at, Kind: token.INT, Value: digits}
	case "float64":
		e = &ast.BasicLit{ValuePos: at, Kind: token.FLOAT, Value: digits}
	case "bool":
		e = &ast.Ident{NamePos: at, Name: p.Value}
	}
	if negative {
		e = &ast.UnaryExpr{OpPos: at, Op: token.SUB, X: e}
	}
	p.decl.Values = []ast.Expr{e}
}
