// Command runscript runs a program the way scripts are run, but without a sandbox, for work on the
// compiler. The program either has a func main, or is a script whose Handle is called once.
package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/script/object"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
	"github.com/wakefs/wakefs/triggers/worker/engine"
)

func main() {
	dump := flag.Bool("dump", false, "print the compiled program instead of running it")
	times := flag.Bool("time", false, "print the compile, start and run times")
	// so that the running process holds no compiler state
	image := flag.Bool("image", false, "FILE is a compiled program")
	flag.Parse()
	if flag.NArg() != 1 {
		fmt.Fprintln(os.Stderr, "usage: runscript [-dump] [-time] FILE.go")
		os.Exit(2)
	}
	do := func() error { return build(flag.Arg(0), *dump, *times) }
	if *image {
		do = func() error { return run(flag.Arg(0), *times) }
	}
	if err := do(); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

func build(path string, dump, times bool) error {
	src, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	begin := time.Now()
	name := strings.TrimSuffix(filepath.Base(path), ".go")
	file, err := compile(name, string(src))
	if err != nil {
		return err
	}
	if times {
		fmt.Fprintf(os.Stderr, "compiled in %v\n", time.Since(begin))
	}
	if dump {
		fmt.Print(file.Text)
		return nil
	}
	image, err := os.CreateTemp("", name)
	if err != nil {
		return err
	}
	if _, err := image.Write(file.Encode()); err != nil {
		return err
	}
	return syscall.Exec("/proc/self/exe", []string{os.Args[0], "-image", fmt.Sprint("-time=", times), image.Name()},
		os.Environ())
}

func run(path string, times bool) error {
	image, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	os.Remove(path)
	begin := time.Now()
	file, err := object.Decode(image)
	if err != nil {
		return err
	}
	s, err := engine.Start(file, os.Stdout)
	if err != nil {
		return err
	}
	if times {
		started := time.Now()
		defer func() { fmt.Fprintf(os.Stderr, "started in %v, ran %v\n", started.Sub(begin), time.Since(started)) }()
	}
	return call(s)
}

func compile(name, src string) (*object.File, error) {
	files := map[string]string{name + ".go": src}
	if !strings.Contains(src, "func Handle(") {
		return script.CompileMain(name, files)
	}
	prog, err := script.Compile(name, files)
	if err != nil {
		return nil, err
	}
	return object.Decode(prog.Image)
}

func call(s *engine.Script) (err error) {
	defer func() {
		if r := recover(); r != nil {
			text, where := s.Panicked(r)
			fmt.Fprint(os.Stderr, where)
			err = fmt.Errorf("panic: %s", text)
		}
	}()
	handle, ok := s.Entry.(func(*wake.Context, wake.Event) error)
	if !ok {
		return s.Run(func() error { s.Entry.(func())(); return nil })
	}
	c := wake.NewContext(waketest.NewHost(nil, nil), wake.Invocation{
		Trigger: "test", Attempt: 1, Budget: wake.Budget{
			CPU: time.Hour, Wall: time.Hour, Memory: 1 << 30, Read: 1 << 30, Write: 1 << 30, Ops: 1 << 30,
		}, Log: func(s string) { fmt.Println(s) }, CPU: used,
	})
	event := wake.Event{Type: wake.Arrive, Path: "/in/file.txt", Name: "file.txt", Size: 5}
	if err = s.Run(func() error { return handle(c, event) }); err == nil {
		err = wake.End(c)
	}
	if err != nil {
		err = fmt.Errorf("error: %w", err)
	}
	return err
}

// used returns the CPU time of this process.
func used() time.Duration {
	var r syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &r); err != nil {
		return 0
	}
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}
