package rt

import (
	"errors"
	"fmt"
	"io"
	"log"
	"strings"
)

// The standard logger of package log writes to the script's output, without a time: the function's
// log has its own. Fatal fails the call instead of ending the process.

// fileFlags would name a file of the interpreter, so they are ignored.
const fileFlags = log.Lshortfile | log.Llongfile

func (p *Program) logOverlays() map[string]any {
	std := p.logger
	return map[string]any{
		"Default": func() *log.Logger { return std },
		"New":     func(w io.Writer, prefix string, flags int) *log.Logger { return log.New(w, prefix, flags&^fileFlags) },
		"Flags":   std.Flags, "SetFlags": func(flags int) { std.SetFlags(flags &^ fileFlags) },
		"Prefix": std.Prefix, "SetPrefix": std.SetPrefix, "Writer": std.Writer, "SetOutput": std.SetOutput,
		"Output":  std.Output,
		"Print":   func(a ...any) { std.Print(p.spaced(a)...) },
		"Println": func(a ...any) { std.Println(p.args(a)...) },
		"Printf":  func(s string, a ...any) { std.Print(p.sprintf(s, a)) },
		"Panic":   func(a ...any) { std.Panic(p.spaced(a)...) },
		"Panicln": func(a ...any) { std.Panicln(p.args(a)...) },
		"Panicf":  func(s string, a ...any) { std.Panic(p.sprintf(s, a)) },
		"Fatal":   func(a ...any) { p.fatal(std, fmt.Sprint(p.spaced(a)...)) },
		"Fatalln": func(a ...any) { p.fatal(std, fmt.Sprintln(p.args(a)...)) },
		"Fatalf":  func(s string, a ...any) { p.fatal(std, p.sprintf(s, a)) },
	}
}

func (p *Program) loggerOverlays() map[string]any {
	return map[string]any{
		"(*log.Logger).SetFlags": func(l *log.Logger, flags int) { l.SetFlags(flags &^ fileFlags) },
		"(*log.Logger).Fatal":    func(l *log.Logger, a ...any) { p.fatal(l, fmt.Sprint(p.spaced(a)...)) },
		"(*log.Logger).Fatalln":  func(l *log.Logger, a ...any) { p.fatal(l, fmt.Sprintln(p.args(a)...)) },
		"(*log.Logger).Fatalf":   func(l *log.Logger, s string, a ...any) { p.fatal(l, p.sprintf(s, a)) },
	}
}

func (p *Program) sprintf(s string, a []any) string {
	s, a = p.verbs(s, a, false)
	return fmt.Sprintf(s, a...)
}

// fatal logs a text and makes it the result of Run. Like os.Exit, it neither returns nor runs
// deferred calls.
func (p *Program) fatal(l *log.Logger, text string) {
	l.Print(text)
	p.exited <- errors.New(strings.TrimSuffix(text, "\n"))
	select {}
}

// Run calls f, which runs code of the script, and returns its error, or the message of log.Fatal as
// soon as any goroutine calls that. Such a goroutine stays blocked, and the script must not be used
// again: its variables may be half updated.
func (p *Program) Run(f func() error) error {
	if !p.logs {
		return f()
	}
	returned, panicked := make(chan error, 1), make(chan Located, 1)
	go func() {
		defer func() {
			if v := recover(); v != nil {
				panicked <- p.located(v)
			}
		}()
		returned <- f()
	}()
	select {
	case err := <-returned:
		return err
	case err := <-p.exited:
		return err
	case v := <-panicked:
		panic(v)
	}
}

func isLogger(t *typeInfo) bool { return t.Path == "log" }
