package worker

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/internal/command"
	"github.com/wakefs/wakefs/triggers/wake"
)

// This file is the protocol for programs that a script runs. The worker sends opCommand, and then
// opCommandNext until the reply is the end. Each reply before that has output, asks for input, or
// says that nothing has happened. So frames never cross, as for all other calls.

// commandPoll is how long the node waits for a silent program before it replies. Meanwhile the
// script's other goroutines cannot make calls.
const commandPoll = 100 * time.Millisecond

// inputSize is the most input that the worker sends at once, in bytes.
const inputSize = 256 << 10

func (c *conn) putStrings(list []string) {
	c.putUint(uint64(len(list)))
	for _, s := range list {
		c.putString(s)
	}
}

func (d *decoder) strings() (list []string) {
	for range d.count() {
		list = append(list, d.string())
	}
	return list
}

// dir decodes the absolute path of a directory, which may be empty, and cleans it.
func (d *decoder) dir() string {
	p := d.string()
	if p == "" {
		return ""
	}
	if !path.IsAbs(p) || strings.IndexByte(p, 0) >= 0 {
		d.fail("bad path")
	}
	return path.Clean(p)
}

// RunCommand implements wake.Commands.
func (h *client) RunCommand(cmd *wake.Cmd) (exit wake.Exit, err error) {
	h.command.Lock()
	defer h.command.Unlock()
	lost := h.call(opCommand, func(c *conn) {
		for _, list := range [][]string{cmd.Args, cmd.Env, cmd.Paths, cmd.From} {
			c.putStrings(list)
		}
		for _, dir := range []string{cmd.Dir, cmd.Results, cmd.State} {
			c.putString(dir)
		}
		c.putBool(cmd.Stdin != nil)
		c.putBool(cmd.Stdout == cmd.Stderr) // wake.Cmd passes a pointer as Stderr
	}, func(d *decoder) { err = d.error() })
	if err = errors.Join(lost, err); err != nil {
		return exit, err
	}
	ended := false
	defer func() {
		if !ended { // a stream has failed or panicked
			err = errors.Join(err, h.call(opCommandKill, func(*conn) {}, nil))
		}
	}()
	var buf []byte
	for {
		var kind command.EventKind
		lost := h.call(opCommandNext, func(*conn) {}, func(d *decoder) {
			kind = command.EventKind(d.byte())
			if kind == command.Ended {
				exit, err = d.exit(), d.error()
			} else {
				buf = append(buf[:0], d.bytes(maxData)...)
			}
		})
		switch kind {
		case command.Ended:
			ended = true
			return exit, errors.Join(lost, err)
		case command.Stdout:
			_, err = cmd.Stdout.Write(buf)
		case command.Stderr:
			_, err = cmd.Stderr.Write(buf)
		case command.NeedsInput:
			buf = slices.Grow(buf[:0], inputSize)
			err = h.sendInput(cmd.Stdin, buf[:inputSize])
		}
		if err = errors.Join(lost, err); err != nil {
			return exit, err
		}
	}
}

// sendInput sends the next piece of a program's input, which is empty at the end.
func (h *client) sendInput(r io.Reader, buf []byte) error {
	n, err := r.Read(buf)
	for n == 0 && err == nil {
		n, err = r.Read(buf)
	}
	if err != nil && err != io.EOF {
		return fmt.Errorf("read Stdin: %w", err)
	}
	return h.call(opCommandInput, func(c *conn) { c.putBytes(buf[:n]) }, nil)
}

func (c *conn) putExit(e *wake.Exit) {
	c.putInt(int64(e.Code))
	c.putString(e.Signal)
	c.putStrings(e.Hidden)
	c.putBudget(&e.Used)
}

func (d *decoder) exit() wake.Exit {
	return wake.Exit{Code: int(d.int()), Signal: d.string(), Hidden: d.strings(), Used: d.budget()}
}

// onCommand serves the calls for programs. The caller does not hold hostMu: the program's file
// system needs it.
func (s *server) onCommand(o op, d *decoder) error {
	if o == opCommand {
		return s.startCommand(d)
	}
	var input []byte
	if o == opCommandInput {
		input = slices.Clone(d.bytes(maxData))
	}
	p := s.programs.running()
	if p == nil {
		d.fail("no program runs")
	}
	if err := d.end(); err != nil {
		return err
	}
	switch o {
	case opCommandKill:
		s.killCommand()
		return nil
	case opCommandInput:
		if !p.Input(input) {
			return violation("input that was not asked for")
		}
		return s.countWrite(len(input))
	}
	e := p.Next(commandPoll)
	s.c.putByte(byte(e.Kind))
	if e.Kind != command.Ended {
		s.c.putBytes(e.Data)
		return s.countRead(len(e.Data))
	}
	exit, err := s.programs.wait()
	s.notes.add(s.command, p)
	used := s.used()
	exit.Used.Read, exit.Used.Write = used.Read-s.beforeCommand.Read, used.Write-s.beforeCommand.Write
	exit.Used.Ops = used.Ops - s.beforeCommand.Ops
	s.c.putExit(&exit)
	return s.putCommandError(err)
}

func (s *server) startCommand(d *decoder) error {
	spec := &command.Spec{Args: d.strings(), Env: d.strings(), Paths: d.strings(), From: d.strings(), Dir: d.string()}
	spec.Results, spec.State = d.dir(), d.dir()
	spec.Stdin, spec.Combined = d.bool(), d.bool()
	if len(spec.Args) == 0 || s.programs.running() != nil {
		d.fail("bad command")
	}
	if err := d.end(); err != nil {
		return err
	}
	if name := spec.Args[0]; !slices.Contains(s.spec.Run, name) {
		return s.putCommandError(fmt.Errorf("the script does not declare it; add //wake:allow run %.64s: %w",
			name, fs.ErrPermission))
	}
	spec.TCP, spec.Loopback, spec.Scratch = s.spec.TCP, s.spec.Loopback, s.spec.Scratch
	s.command, s.beforeCommand = spec, s.used()
	call := command.Call{Host: s.host, Meter: meter{s}, Lock: &s.hostMu, Dial: s.dial}
	return s.putCommandError(s.programs.start(spec, call))
}

// putCommandError appends an error for the script, or returns it if it ends the invocation.
func (s *server) putCommandError(err error) error {
	if over, ok := errors.AsType[*budgetError](err); ok {
		return over
	}
	if errors.Is(err, command.ErrMemory) {
		return &budgetError{fmt.Sprintf("memory budget of %s exceeded", formatSize(s.budget.Memory))}
	}
	if errors.Is(err, command.ErrScratch) {
		return &budgetError{fmt.Sprintf("scratch budget of %s exceeded", formatSize(s.spec.Scratch))}
	}
	if _, ok := errors.AsType[*command.SandboxError](err); ok {
		return &StartError{err}
	}
	s.c.putError(err)
	return nil
}

// killCommand ends the running program, if there is one.
func (s *server) killCommand() {
	if p := s.programs.running(); p != nil {
		p.Kill()
		_, _ = s.programs.wait() // the error says that it was killed
	}
}

func (s *server) used() wake.Budget {
	return wake.Budget{Read: s.read.Load(), Write: s.written.Load(), Ops: s.ops.Load()}
}

// meter implements command.Meter.
type meter struct{ s *server }

func (m meter) CountOp() error         { return m.s.countOp() }
func (m meter) CountRead(n int) error  { return m.s.countRead(n) }
func (m meter) CountWrite(n int) error { return m.s.countWrite(n) }
func (m meter) WriteLeft() int64       { return m.s.budget.Write - m.s.written.Load() }
