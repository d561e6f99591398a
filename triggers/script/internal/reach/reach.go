// Package reach finds the declarations of libraries that a script reaches, and removes the others
// if they need something that scripts cannot have.
//
// All of the script's own code is reached, and so is what initializes a library: its init
// functions, and the variables whose values come from calls. A reached declaration reaches those
// that it names. A method of a reached type is also reached if an interface method of its [Shape]
// is called.
//
// The package grants nothing. The compiler checks what remains as it checks a script, so a mistake
// here leads to a refusal, or to the panic of a removed method.
package reach

import (
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"slices"
)

// A Package has been type-checked, with errors wherever it uses an unavailable package.
type Package struct {
	Types   *types.Package
	Files   []*ast.File
	Info    *types.Info
	Library bool // false for the script's own packages
}

// A Shape is as much of a method's signature as is known even if its types are unavailable.
type Shape struct {
	Name            string
	Params, Results int
}

// ShapeOf returns the Shape of a method.
func ShapeOf(m *types.Func) Shape {
	return Shape{m.Name(), m.Signature().Params().Len(), m.Signature().Results().Len()}
}

// Rules describe the world that scripts run in.
type Rules struct {
	// Unavailable names what a node itself needs and cannot have, or returns "".
	Unavailable func(*types.Info, ast.Node) string
	// Callbacks has the methods that compiled code calls.
	Callbacks map[Shape]bool
}

// A Use is a place where a library needs something that is unavailable.
type Use struct {
	Pos     token.Pos
	What    string
	Package string   // the library's import path
	Chain   []string // the declarations that lead there, from the script or an initializer
}

// Prune returns the uses that the script reaches. If there are none, it rewrites the libraries'
// files so that they have no uses at all. They must then be type-checked again.
func Prune(packages []*Package, rules Rules) []Use {
	g := newGraph(packages, rules)
	var uses []Use
	for _, d := range g.reach() {
		for _, use := range d.uses {
			use.Chain = d.chain()
			uses = append(uses, use)
		}
	}
	if len(uses) == 0 {
		g.prune(packages)
	}
	return uses
}

// reach returns the reached declarations, the nearest first.
func (g *graph) reach() (reached []*decl) {
	add := func(d, from *decl) {
		if !d.reached {
			d.reached, d.from = true, from
			reached = append(reached, d)
		}
	}
	for _, d := range g.decls {
		if d.root {
			add(d, nil)
		}
	}
	called := maps.Clone(g.Callbacks)
	for next := 0; next < len(reached); {
		for ; next < len(reached); next++ {
			d := reached[next]
			for _, named := range d.names {
				add(named, d)
			}
			for _, shape := range d.calls {
				called[shape] = true
			}
		}
		for _, d := range g.decls {
			if d.receiver != nil && d.receiver.reached && called[d.shape] {
				add(d, d.receiver)
			}
		}
	}
	return reached
}

func (d *decl) chain() (names []string) {
	for ; d != nil; d = d.from {
		names = append(names, d.pkg.Types.Name()+"."+d.name)
	}
	slices.Reverse(names)
	return names
}
