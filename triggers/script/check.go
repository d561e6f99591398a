package script

import (
	"cmp"
	"go/ast"
	"go/types"
	"strings"
)

// goVersion is the language version of scripts.
const goVersion = "go1.27"

// sizes gives the type sizes on all architectures that wakefs supports.
var sizes = types.SizesFor("gc", "amd64")

// checked is one package of a script.
type checked struct {
	*source
	path    string
	files   []*ast.File
	imports []string // the paths of the script's packages that it imports
	spec    *Spec    // nil for an imported package or an ordinary program

	vendored bool // it is a library, and not the script's own

	pkg  *types.Package // set by check, like info
	info *types.Info
}

// check type-checks the package and rejects what scripts may not do. It appends errors to c.errs.
func (c *checked) check(im types.Importer) {
	c.checkTypes(im, func(e types.Error) {
		if !c.vendored || !c.isUnusedImport(e) {
			c.errorf(e.Pos, "%s%s", e.Msg, hint(e.Msg, im))
		}
	})
	if c.spec != nil && len(c.errs) == 0 {
		c.handler()
	}
	c.names()
}

// checkTypes sets c.pkg and c.info.
func (c *checked) checkTypes(im types.Importer, report func(types.Error)) {
	conf := types.Config{
		GoVersion: goVersion, Importer: im, Sizes: sizes,
		Error: func(err error) {
			if e, ok := err.(types.Error); ok {
				report(e)
			}
		},
	}
	c.info = newInfo()
	c.pkg, _ = conf.Check(c.path, c.fset, c.files, c.info) // conf.Error has reported the error
}

func advice(s string) string {
	if s == "" {
		return ""
	}
	return ": " + s
}

// handler checks that the script declares func Handle(*wake.Context, wake.Event) error or, for
// batches, func HandleBatch(*wake.Context, []wake.Event) error.
func (c *checked) handler() {
	name, want := c.spec.Handler(), "func Handle(c *wake.Context, e wake.Event) error"
	if c.spec.Batch > 0 {
		want = "func HandleBatch(c *wake.Context, events []wake.Event) error"
	}
	obj := c.pkg.Scope().Lookup(name)
	fn, ok := obj.(*types.Func)
	if !ok {
		hint := ""
		if c.pkg.Scope().Lookup("HandleBatch") != nil {
			hint = "; HandleBatch is for scripts with //wake:batch NUMBER DURATION"
		}
		c.errorf(c.files[0].Package, "the script needs a %s%s", want, hint)
		return
	}
	sig := fn.Signature()
	good := sig.Params().Len() == 2 && sig.Results().Len() == 1 && !sig.Variadic() &&
		sig.TypeParams().Len() == 0 && sig.Results().At(0).Type() == types.Universe.Lookup("error").Type()
	if good {
		ptr, ok := sig.Params().At(0).Type().(*types.Pointer)
		event := sig.Params().At(1).Type()
		if list, isList := event.(*types.Slice); isList == (c.spec.Batch > 0) {
			if isList {
				event = list.Elem()
			}
			good = ok && isNamed(ptr.Elem(), WakePath, "Context") && isNamed(event, WakePath, "Event")
		} else {
			good = false
		}
	}
	if !good {
		c.errorf(fn.Pos(), "%s must be a %s", name, want)
	}
}

func isNamed(t types.Type, path, name string) bool {
	n, ok := types.Unalias(t).(*types.Named)
	return ok && n.Obj().Pkg() != nil && n.Obj().Pkg().Path() == path && n.Obj().Name() == name
}

// names rejects imported names that scripts may not use, however they are reached.
func (c *checked) names() {
	for id, obj := range c.info.Uses {
		if what, hidden := hiddenName(obj); hidden {
			_, name, _ := strings.Cut(what, ".")
			instead := cmp.Or(replacement(obj.Pkg().Path(), name), alternatives[obj.Pkg().Path()])
			c.errorf(id.Pos(), "%s is not available to scripts%s", what, advice(instead))
		}
	}
	for _, f := range c.files {
		for _, group := range f.Comments {
			for _, cm := range group.List {
				if what := hiddenDirective(cm); what != "" {
					c.errorf(cm.Pos(), "%s is not available to scripts", what)
				}
			}
		}
		for _, d := range f.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && fn.Body == nil {
				c.errorf(fn.Pos(), "func %s has no body: scripts run without assembly", fn.Name.Name)
			}
		}
	}
}

// hiddenDirective returns the name of a directive of the Go compiler that scripts may not use, or
// "".
func hiddenDirective(c *ast.Comment) string {
	if strings.HasPrefix(c.Text, "//go:linkname") || strings.HasPrefix(c.Text, "//go:embed") {
		return strings.Fields(c.Text)[0]
	}
	return ""
}

// hiddenName returns the qualified name of obj and reports whether scripts may not use it. Allowed
// packages expose some types of forbidden ones, such as the reflect.Type in an encoding/json error.
// Scripts may print such values but not use them.
func hiddenName(obj types.Object) (name string, hidden bool) {
	if obj.Pkg() == nil {
		return "", false
	}
	path := obj.Pkg().Path()
	name = obj.Name()
	if f, ok := obj.(*types.Func); ok && f.Signature().Recv() != nil {
		name = strings.TrimPrefix(types.TypeString(f.Signature().Recv().Type(), func(*types.Package) string { return "" }),
			"*") + "." + name
	} else if obj.Parent() != obj.Pkg().Scope() && !forbidden[path] {
		return "", false
	}
	return obj.Pkg().Name() + "." + name, forbidden[path] || isHidden(path, name)
}

// forbidden lists the packages that would let a script do more than compute. Of those in only, such
// as os, no allowed name leads to a value of a type that is not allowed too.
var forbidden = map[string]bool{
	"reflect": true, "unsafe": true, "runtime": true, "syscall": true, "internal/reflectlite": true,
}
