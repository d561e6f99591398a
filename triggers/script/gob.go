package script

import (
	"go/ast"
	"go/types"
	"slices"

	"golang.org/x/tools/go/types/typeutil"
)

// The interfaces of a script have no methods at run time, so encoding/gob could not check what it
// decodes into one. Package rt fails each call whose type has such an interface, and the script is
// therefore refused when it is saved.

// refuseGob reports the calls of encoding/gob in a package that can only fail.
func (im *importer) refuseGob(c *checked) {
	for _, f := range c.files {
		for n := range ast.Preorder(f) {
			call, ok := n.(*ast.CallExpr)
			if !ok || len(call.Args) != 1 || !isGobCoder(typeutil.StaticCallee(c.info, call)) {
				continue
			}

			t := c.info.TypeOf(call.Args[0])
			if types.IsInterface(t) { // gob gets the value in it
				continue
			}
			s := gobSearch{im: im, own: c.pkg}
			if place := s.find(t, "the argument"); place != "" {
				c.errorf(call.Args[0].Pos(), "encoding/gob cannot take %s, because %s has an interface of the script: "+
					"use a concrete type, or %s", s.name(t), place, UseCompiled)
			}
		}
	}
}

func isGobCoder(fn *types.Func) bool {
	return fn != nil && (fn.FullName() == "(*encoding/gob.Encoder).Encode" || fn.FullName() == "(*encoding/gob.Decoder).Decode")
}

// gobSearch visits the parts of a type that encoding/gob sees.
type gobSearch struct {
	im   *importer
	own  *types.Package
	seen typeutil.Map
}

// find returns the place in t that has an interface of the script, or "". t itself is at place.
func (s *gobSearch) find(t types.Type, place string) string {
	if s.seen.Set(t, true) != nil || s.isOpaque(types.Unalias(t)) {
		return ""
	}

	switch u := t.Underlying().(type) {
	case *types.Interface:
		if u.NumMethods() > 0 {
			return place
		}
	case *types.Struct:
		for f := range u.Fields() {
			if !f.Exported() {
				continue
			}
			if found := s.find(f.Type(), "the field "+f.Name()+" of "+s.name(t)); found != "" {
				return found
			}
		}
	case *types.Chan:
	case interface{ Elem() types.Type }:
		return s.find(u.Elem(), place)
	}
	return ""
}

// isOpaque reports whether t is a type parameter, belongs to a compiled package, or encodes itself.
func (s *gobSearch) isOpaque(t types.Type) bool {
	n, ok := t.(*types.Named)
	if !ok {
		_, isParameter := t.(*types.TypeParam)
		return isParameter
	}
	if pkg := n.Obj().Pkg(); pkg == nil || pkg != s.own && s.im.packages[pkg.Path()] == nil {
		return true
	}

	methods := types.NewMethodSet(types.NewPointer(n))
	return slices.ContainsFunc([]string{"GobEncode", "GobDecode", "MarshalBinary", "UnmarshalBinary"}, func(name string) bool {
		return methods.Lookup(nil, name) != nil
	})
}

func (s *gobSearch) name(t types.Type) string { return types.TypeString(t, types.RelativeTo(s.own)) }
