// Package symbols holds the symbols of compiled packages that scripts can use, in the interpreter's
// format. All other files are generated from the list in package script.
package symbols

import "reflect"

//go:generate go run ../internal/gensymbols .

// Package returns the symbols of a package that scripts may import, or nil. It builds a new map on
// each call.
func Package(importPath string) map[string]reflect.Value {
	load := packages[importPath]
	if load == nil {
		return nil
	}
	all := map[string]map[string]reflect.Value{}
	load(all)
	for _, symbols := range all { // the only one, under its path and name
		return symbols
	}
	return nil
}
