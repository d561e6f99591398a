// Package start is the main program of a compiled function. Only the code that `wakefs function
// build` generates imports it: its initializer takes over the process.
package start

import (
	"encoding/json"
	"fmt"
	"log"
	"os"
	"path"
	"runtime"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/guest"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

var (
	session *guest.Session
	crashes os.File                    // keeps descriptor 2 open for the runtime
	memory  int64                      // the budget, in bytes
	values  map[string]json.RawMessage // of the parameters
)

// init runs before the function's variables are initialized, which need the parameters.
func init() {
	// Libraries that were initialized earlier may have kept the pointer os.Stderr.
	crashes = *os.Stderr
	*os.Stderr = *os.Stdout

	session = guest.NewSession(os.NewFile(protocol.SocketFD, "node"))
	session.Output, session.Panicked = os.Stdout, describePanic
	session.SetDefaults()
	log.SetOutput(os.Stdout)

	image, err := session.Receive()
	if err != nil {
		guest.Quit(err)
	}
	if err := json.Unmarshal(image.Data, &values); err != nil {
		guest.Quit(err)
	}
	memory = image.Memory
}

// Param returns the value of a parameter.
func Param[T any](name string) (value T) {
	if err := json.Unmarshal(values[name], &value); err != nil {
		guest.Quit(session.Refuse(fmt.Errorf("the parameter %s: %w", name, err)))
	}
	return value
}

// Batches serves the node with a handler of batches, and never returns.
func Batches(handler func(*wake.Context, []wake.Event) error) {
	guest.Quit(session.Serve(handler, memory))
	runtime.KeepAlive(&crashes)
}

// Events serves the node with a handler of single events, and never returns.
func Events(handler func(*wake.Context, wake.Event) error) {
	Batches(func(c *wake.Context, events []wake.Event) error { return handler(c, events[0]) })
}

// maxFrames limits the calls that the report of a panic lists.
const maxFrames = 20

// describePanic lists the calls that have led to a panic, without those of the runtime and of the
// worker.
func describePanic(value any) (text, where string) {
	text = fmt.Sprint(value)
	var report strings.Builder
	fmt.Fprintf(&report, "panic: %s\n", text)

	callers := make([]uintptr, maxFrames+8)
	frames := runtime.CallersFrames(callers[:runtime.Callers(1, callers)])
	for more := true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		isOurs := strings.Contains(f.File, "/triggers/worker/") || f.Function == "main.main"
		if !isOurs && !strings.HasPrefix(f.Function, "runtime.") {
			fmt.Fprintf(&report, "\t%s:%d in %s\n", path.Base(f.File), f.Line, strings.TrimPrefix(f.Function, "main."))
		}
	}
	return text, report.String()
}
