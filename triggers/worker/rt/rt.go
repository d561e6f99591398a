// Package rt is the runtime of a script in its worker. It creates the types that the generated
// program uses, and implements the operations that the interpreter gets wrong. Package lower
// generates such programs, in the format of package object.
//
// [Load] takes a compiled script, and [Program.Exports] returns the symbols that the interpreter
// needs to run its text.
//
// # Representation of values
//
// A value of the script's type T has a reflect.Type created for it, its representation
// (Program.rep). For a struct, that is a struct with the same fields, all exported. A script's
// interface is an any that holds the representation, or a box (a struct with one field V) if the
// representation does not identify T. Program.info recovers T from the contents of an any.
//
// Compiled code receives a value in one of three forms:
//
//   - As an interface with methods, it gets a wrapper that calls the script's functions: an [Err]
//     for errors, or one from package symbols. [Unwrap] takes the value out when compiled code
//     returns it.
//   - As an any that is only stored, as in a list.List, it gets the value unchanged.
//   - As an any that is inspected, as by fmt and encoding/json, it gets a proxy or a mirror that
//     looks like the value of a compiled program. overlays.go lists such functions, and each of
//     their packages has its own files here.
//
// # Trust
//
// The program's text comes only from package lower. Nothing here gives it package reflect or raw
// memory. The types created here are ordinary ones, and layout.go, which patches some of them in
// place, first checks that they have the layout it expects.
package rt

import (
	"fmt"
	"io"
	"log"
	"reflect"
	"slices"
	"sync"

	"github.com/wakefs/wakefs/triggers/script/calc"
	"github.com/wakefs/wakefs/triggers/script/object"
)

// Packages returns the symbols of a compiled package by import path, or nil.
type Packages func(path string) map[string]reflect.Value

// Program is a running script. A process runs only one. All goroutines of the script may call its
// methods, because its type information does not change after Load.
type Program struct {
	file     *object.File
	packages Packages
	out      io.Writer
	logger   *log.Logger // the standard logger
	logs     bool        // the script uses package log
	exited   chan error  // receives the message of log.Fatal
	types    []*typeInfo // by object.ID
	fixes    []fix       // pending for the types under construction
	depth    int         // recursion depth of rep
	hit      bool        // rep has reached a type that is under construction
	exports  map[string]reflect.Value
	infos    map[reflect.Type]*typeInfo // by the dynamic type in an interface
	pointers map[*typeInfo]*typeInfo    // see pointerTo
	known    sync.Map                   // caches the results of implements, jsonPlain and wrapper
	wrappers liveWrappers
	mirrored mirrorTypes
	gobs     gobTypes
	at       func() int
	calc     calc.Program
	calcData calc.Data
	Trace    Trace // where the interpreter writes its errors
}

// current is the program of this process, for wrappers whose methods compiled code calls.
var current *Program

// Load creates the types and symbols that a script needs. The script's output goes to out.
func Load(file *object.File, packages Packages, out io.Writer) (p *Program, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("cannot create the script's types: %v", r)
		}
	}()
	p = &Program{
		file: file, packages: packages, out: out, infos: map[reflect.Type]*typeInfo{},
		types: make([]*typeInfo, len(file.Types)), logger: log.New(out, "", 0), exited: make(chan error),
	}
	for i := range file.Types[1:] {
		p.types[i+1] = &typeInfo{Type: &file.Types[i+1], id: object.ID(i + 1)}
	}
	for _, t := range p.types[1:] {
		p.complete(t)
	}
	p.logs = slices.Contains(file.Imports, "log") || slices.ContainsFunc(p.types[1:], isLogger)
	p.pointers = map[*typeInfo]*typeInfo{}
	for _, t := range p.types[1:] {
		if t.Kind == reflect.Pointer && t.Name == "" {
			p.pointers[p.types[t.Elem]] = t
		}
	}
	if err := p.loadCalc(); err != nil {
		return nil, err
	}
	p.exports = p.functions()
	for i := range file.Symbols {
		s := &file.Symbols[i]
		v, err := p.symbol(s)
		if err != nil {
			return nil, err
		}
		p.exports[s.Name] = v
	}
	current = p
	return p, nil
}

// Exports returns what the program imports, in the form that the interpreter takes.
func (p *Program) Exports() map[string]map[string]reflect.Value {
	all := map[string]map[string]reflect.Value{"rt/rt": p.exports}
	for _, path := range p.file.Imports {
		symbols := p.packages(path)
		overlay := p.overlays(path)
		if len(overlay) > 0 {
			merged := make(map[string]reflect.Value, len(symbols))
			for name, v := range symbols {
				merged[name] = v
			}
			for name, f := range overlay {
				merged[name] = reflect.ValueOf(f)
			}
			symbols = merged
		}
		all["x/"+path+"/"+base(path)] = symbols
	}
	return all
}

// Started registers the program's function At, which returns the position that it recorded last.
func (p *Program) Started(at func() int) { p.at = at }
