package script

import (
	"go/types"

	"github.com/wakefs/wakefs/triggers/script/internal/reach"
)

// A callback is a method of a script's type that compiled code may call. Other methods of libraries
// are compiled only if interpreted code calls them, because the interpreter needs memory for each.

// loadCallbacks sets im.callbacks to the methods of the built-in packages' interfaces, and those
// that package rt looks up without one.
func (im *importer) loadCallbacks() error {
	shapes := map[reach.Shape]bool{
		{Name: "Error", Results: 1}:           true,
		{Name: "Unwrap", Results: 1}:          true,
		{Name: "Is", Params: 1, Results: 1}:   true,
		{Name: "As", Params: 1, Results: 1}:   true,
		{Name: "Peek", Params: 1, Results: 2}: true,
	}
	for _, path := range Packages() {
		if isSpecialized(path) && !im.builtIns[path] {
			continue
		}
		pkg, err := im.lib.Import(path)
		if err != nil {
			return err
		}
		for _, name := range pkg.Scope().Names() {
			if i, ok := pkg.Scope().Lookup(name).Type().Underlying().(*types.Interface); ok && !isHidden(path, name) {
				for m := range i.Methods() {
					shapes[reach.ShapeOf(m)] = true
				}
			}
		}
	}
	im.callbacks = shapes
	return nil
}

// isSpecialized reports whether the interfaces of a package count only for scripts that import it.
// Each callback makes more code of a library count as reached, which could refuse a script that an
// earlier release accepted.
func isSpecialized(path string) bool { return Within(path, "crypto") || isReplaceable(path) }

// isCallback implements lower.Script.Callback. A template can call any exported method.
func (im *importer) isCallback(m *types.Func) bool {
	templates := im.builtIns["text/template"] || im.builtIns["html/template"]
	return templates && m.Exported() || im.callbacks[reach.ShapeOf(m)]
}
