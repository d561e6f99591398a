// Package guest is the worker's half of package protocol: a wake.Host that forwards each call to
// the node, and the loop around a handler. Interpreted and compiled functions share it. Its source
// is embedded in wakefs and built into each compiled function, so it imports only package protocol,
// package wake and the standard library. The node trusts nothing that it does.
package guest

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"syscall"
	"time"
	_ "time/tzdata" // the sandbox has no files
	"unsafe"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// A Session is a worker's conversation with its node. A process has one.
type Session struct {
	Conn *protocol.Conn
	// Output receives what the function logs. By default it goes to the node, in frames.
	Output io.Writer
	// Panicked describes a panic of the handler, while its stack is still there.
	Panicked func(value any) (text, where string)
	// Before, if set, sees the events of each invocation first.
	Before func([]wake.Event)

	host *client
}

// An Image is the content of the load frames.
type Image struct {
	Memory int64 // the budget, in bytes
	Batch  bool  // the handler takes batches
	Data   []byte
}

// A Handler is that of a script, with or without batches.
type Handler func(*wake.Context, []wake.Event) error

// exitNoNode is the exit code of a worker whose node is gone, or has violated the protocol.
const exitNoNode = 3

// Quit ends a worker that cannot go on with its node.
func Quit(err error) {
	fmt.Fprintln(os.Stderr, "worker:", err)
	os.Exit(exitNoNode)
}

// NewSession returns the session on a socket.
func NewSession(socket *os.File) *Session {
	s := &Session{Conn: protocol.NewConn(socket)}
	s.Conn.Idle = debug.FreeOSMemory
	s.host = &client{c: s.Conn, die: Quit}
	s.Output = outputWriter{s.host}
	return s
}

// Host returns the file system behind the socket.
func (s *Session) Host() wake.Host { return s.host }

// SetDefaults gives the process a script's time zone and default loggers.
func (s *Session) SetDefaults() {
	// time.UTC would not work: a Time stores it as a nil location, so two equal times could compare
	// unequal.
	time.Local = time.FixedZone("UTC", 0)
	slog.SetDefault(slog.New(slog.NewTextHandler(s.Output, &slog.HandlerOptions{ReplaceAttr: withoutTime})))
}

// withoutTime removes the time from a script's log records. The invocation log has its own.
func withoutTime(groups []string, a slog.Attr) slog.Attr {
	if len(groups) == 0 && a.Key == slog.TimeKey {
		return slog.Attr{}
	}
	return a
}

// outputWriter sends a script's output to the node.
type outputWriter struct{ h *client }

func (o outputWriter) Write(p []byte) (int, error) {
	o.h.output(p)
	return len(p), nil
}

// next returns the payload of the next frame, which must be of the given kind.
func (s *Session) next(want protocol.Kind) (*protocol.Decoder, error) {
	kind, payload, err := s.Conn.Read()
	if err == nil && kind != want {
		err = protocol.Violation("unexpected frame %d", kind)
	}
	return &protocol.Decoder{Rest: payload}, err
}

// Receive waits for the only script that this worker will ever run. It then makes the garbage
// collector run before the node sees the memory budget exceeded.
func (s *Session) Receive() (image Image, err error) {
	for last := false; !last; {
		d, err := s.next(protocol.KindLoad)
		if err != nil {
			return image, err
		}
		image.Memory, image.Batch, last = d.Int(), d.Bool(), d.Bool()
		image.Data = append(image.Data, d.Bytes(protocol.MaxData)...)
		if d.Err != nil {
			return image, d.Err
		}
	}

	// The node's figure also includes the worker's code, hence the margin.
	used := metric("/memory/classes/total:bytes") - metric("/memory/classes/heap/released:bytes")
	debug.SetMemoryLimit(int64(used) + image.Memory*7/8)
	debug.SetMaxStack(int(image.Memory))
	return image, nil
}

// Refuse tells the node why the script cannot run, and waits to be killed.
func (s *Session) Refuse(problem error) error {
	if err := s.sendLoaded(problem.Error()); err != nil {
		return err
	}
	_, _, err := s.Conn.Read()
	return errors.Join(problem, err)
}

func (s *Session) sendLoaded(problem string) error {
	s.host.mu.Lock()
	defer s.host.mu.Unlock()

	s.Conn.Begin(protocol.KindLoaded)
	s.Conn.PutString(protocol.Clip(problem))
	return s.Conn.Send()
}

// idleAfter is how long a worker waits for another call before it returns memory to the OS.
const idleAfter = time.Second

// Serve reports that the script is loaded, and calls its handler until the node goes away. memory
// is the budget, in bytes.
func (s *Session) Serve(handler Handler, memory int64) error {
	idleGoroutines, freeAbove := runtime.NumGoroutine(), heap()+uint64(memory)/4
	if err := s.sendLoaded(""); err != nil {
		return err
	}

	for {
		d, err := s.next(protocol.KindInvoke)
		if err != nil {
			return err
		}
		events, c := s.invocation(d)
		if d.Err != nil {
			return d.Err
		}
		if s.Before != nil {
			s.Before(events)
		}

		failure, panicked := s.run(handler, c, events)
		advice, text := adviceOf(failure), errorText(failure)
		leftover := hasLeftover(idleGoroutines)
		// If the next call starts with a large allocation, the collector would run only afterward,
		// when that and this call's garbage together already exceed the budget.
		if heap() > freeAbove {
			debug.FreeOSMemory()
		}

		if err := s.sendDone(text, advice, panicked, leftover); err != nil {
			return err
		}
		if err := s.Conn.File.SetReadDeadline(time.Now().Add(idleAfter)); err != nil {
			return err
		}
	}
}

// invocation decodes an invoke frame.
func (s *Session) invocation(d *protocol.Decoder) ([]wake.Event, *wake.Context) {
	events := make([]wake.Event, d.Count())
	if len(events) == 0 {
		d.Fail("no event")
	}
	for i := range events {
		events[i] = d.Event()
	}

	cpu := cpuTime()
	return events, wake.NewContext(s.host, wake.Invocation{
		Trigger: d.Text(), Key: d.Text(), Attempt: int(d.Int()), Started: d.Time(), Budget: d.Budget(),
		// A write fails only if the node is gone.
		Log: func(line string) { _, _ = io.WriteString(s.Output, line+"\n") },
		CPU: func() time.Duration { return cpuTime() - cpu },
	})
}

// sendDone ends an invocation. failure is empty if it has succeeded.
func (s *Session) sendDone(failure string, advice protocol.RetryAdvice, panicked, leftover bool) error {
	s.host.mu.Lock()
	defer s.host.mu.Unlock()

	s.Conn.Begin(protocol.KindDone)
	s.Conn.PutBool(failure != "")
	s.Conn.PutBool(panicked)
	s.Conn.PutBool(leftover)
	if failure != "" {
		s.Conn.PutString(protocol.Clip(failure))
		s.Conn.PutAdvice(advice)
	}
	return s.Conn.Send()
}

// run calls the handler and ends its Context.
func (s *Session) run(handler Handler, c *wake.Context, events []wake.Event) (err error, panicked bool) {
	defer func() {
		if r := recover(); r != nil {
			text, where := s.Panicked(r)
			err, panicked = fmt.Errorf("panic: %s", text), true
			_, _ = io.WriteString(s.Output, where) // it fails only without a node
		}
		if endErr := wake.End(c); endErr != nil && err == nil {
			err = endErr
		}
	}()
	return handler(c, events), false
}

// errorText calls a script's Error method, which may panic. It returns "" only for nil.
func errorText(err error) (text string) {
	if err == nil {
		return ""
	}
	defer func() {
		if r := recover(); r != nil {
			text = "the Error method of the returned error panicked"
		}
	}()

	text = err.Error()
	if text == "" {
		text = "an error with an empty message"
	}
	return text
}

// adviceOf examines a handler's error, whose Unwrap methods may panic.
func adviceOf(err error) (a protocol.RetryAdvice) {
	defer func() { _ = recover() }() // it is then an ordinary failure
	if _, ok := errors.AsType[*wake.PermanentError](err); ok {
		a.Never = true
	} else if retry, ok := errors.AsType[*wake.RetryError](err); ok {
		a.After = max(retry.After, 1)
	}
	return a
}

// leftoverGrace is how long a handler's goroutines may take to exit after it has returned.
const leftoverGrace = 5 * time.Millisecond

// hasLeftover reports whether the handler has leaked goroutines, after giving them leftoverGrace to
// exit.
func hasLeftover(idleGoroutines int) bool {
	if runtime.NumGoroutine() <= idleGoroutines {
		return false
	}
	for start := time.Now(); time.Since(start) < leftoverGrace; {
		runtime.Gosched()
		if runtime.NumGoroutine() <= idleGoroutines {
			return false
		}
	}
	return true
}

// heap returns the size of the heap, including garbage, in bytes.
func heap() uint64 { return metric("/memory/classes/heap/objects:bytes") }

// metric returns the value of a runtime metric.
func metric(name string) uint64 {
	s := []metrics.Sample{{Name: name}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}

// cpuTime returns the CPU time that the process has used.
func cpuTime() time.Duration {
	const processCPUClock = 2
	var ts syscall.Timespec
	_, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, processCPUClock, uintptr(unsafe.Pointer(&ts)), 0)
	if errno != 0 {
		return 0
	}
	return time.Duration(ts.Nano())
}
