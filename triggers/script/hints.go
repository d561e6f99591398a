package script

import (
	"fmt"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
)

var (
	undefinedName = regexp.MustCompile(`^undefined: (\w+)$`)
	missingMember = regexp.MustCompile(`\(type \*?wake\.(\w+) has no field or method (\w+)\)$`)
)

// hint returns advice for two common type errors: a package that is used but not imported, and a
// misspelled member of a type in package wake. Otherwise it returns "".
func hint(msg string, lib types.Importer) string {
	if m := undefinedName.FindStringSubmatch(msg); m != nil {
		for _, p := range slices.Backward(Packages()) { // prefer text/template to html/template
			if packageName(p) == m[1] && p != "math/rand/v2" && p != textRoot+"/encoding" {
				return fmt.Sprintf(": add import %q", p)
			}
		}
		for _, p := range slices.Sorted(maps.Keys(alternatives)) {
			if packageName(p) == m[1] {
				return fmt.Sprintf(", and package %s is not available to scripts: %s", p, alternatives[p])
			}
		}
	}
	m := missingMember.FindStringSubmatch(msg)
	if m == nil {
		return ""
	}
	if advice := replacement("os", m[2]); advice != "" && m[1] == "Context" {
		return ": " + advice
	}
	wake, err := lib.Import(WakePath)
	if err != nil {
		return ""
	}
	obj := wake.Scope().Lookup(m[1])
	if obj == nil {
		return ""
	}
	var known []string
	for method := range types.NewMethodSet(types.NewPointer(obj.Type())).Methods() {
		name := method.Obj().Name()
		if m[2] == name+"File" || m[2] == name+"String" { // it is probably used in another way too
			return fmt.Sprintf(": use %s%s", name, strings.TrimPrefix(types.TypeString(method.Type(), (*types.Package).Name), "func"))
		}
		known = append(known, name)
	}
	if s, ok := obj.Type().Underlying().(*types.Struct); ok {
		for f := range s.Fields() {
			if f.Exported() {
				known = append(known, f.Name())
			}
		}
	}

	// StatusCode is far from Status, but begins with it.
	begins := func(name string) bool { return strings.HasPrefix(m[2], name) }
	if i := slices.IndexFunc(known, begins); i >= 0 && Nearest(m[2], known) == "" {
		return DidYouMean(known[i], known)
	}
	return DidYouMean(m[2], known)
}
