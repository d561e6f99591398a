// Package engine runs compiled scripts: package rt creates their types and symbols, and the
// interpreter runs their functions. Sandboxing is left to package worker.
package engine

import (
	"bytes"
	"fmt"
	"io"
	"reflect"
	"runtime/debug"

	"github.com/traefik/yaegi/interp"

	"github.com/wakefs/wakefs/triggers/script/object"
	"github.com/wakefs/wakefs/triggers/worker/rt"
	"github.com/wakefs/wakefs/triggers/worker/symbols"
)

// Script is the script that runs in this process. A process can have only one.
type Script struct {
	*rt.Program
	Entry any // its handler, a function
}

// Start prepares a script to run. It initializes the package-level variables and runs the init
// functions. The script's output goes to out.
func Start(file *object.File, out io.Writer) (s *Script, err error) {
	program, get, err := read(file, out)
	if err != nil {
		return nil, err
	}
	defer func() {
		if r := recover(); r != nil {
			_, where := program.Panicked(r)
			err = fmt.Errorf("%s\twhile initializing the script, before any event", where)
		}
	}()
	get["Setup"].Call(nil)
	if err := program.Run(func() error { get["Init"].Call(nil); return nil }); err != nil {
		return nil, fmt.Errorf("log.Fatal while initializing the script, before any event: %w", err)
	}
	return &Script{program, get["Entry"].Call(nil)[0].Interface()}, nil
}

// read loads a script without running any of it, and returns the functions that every generated
// program has.
func read(file *object.File, out io.Writer) (program *rt.Program, functions map[string]reflect.Value, err error) {
	// Nearly everything allocated here stays live, and garbage collection would take a third of the
	// time.
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	if program, err = rt.Load(file, symbols.Package, out); err != nil {
		return nil, nil, err
	}
	i := interp.New(interp.Options{
		Stdin: bytes.NewReader(nil), Stdout: io.Discard, Stderr: &program.Trace, Args: []string{}, Env: []string{},
		GoPath: "/nowhere",
	})
	if err := i.Use(program.Exports()); err != nil {
		return nil, nil, err
	}
	compiled, err := i.Compile(file.Text)
	if err == nil {
		_, err = i.Execute(compiled)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("cannot load the compiled script (a bug in wakefs): %w", err)
	}
	quickPanics(compiled)
	functions = map[string]reflect.Value{}
	for _, name := range []string{"At", "Setup", "Init", "Entry"} {
		if functions[name], err = i.Eval("main." + name); err != nil {
			return nil, nil, err
		}
	}
	program.Started(functions["At"].Interface().(func() int))
	return program, functions, nil
}
