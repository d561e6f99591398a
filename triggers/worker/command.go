package worker

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/command"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// This file serves the programs that a script runs. The worker sends protocol.OpCommand, and then
// protocol.OpCommandNext until the reply is the end. Each reply before that has output, asks for
// input, or says that nothing has happened. So frames never cross, as for all other calls.

// commandPoll is how long the node waits for a silent program before it replies. Meanwhile the
// script's other goroutines cannot make calls.
const commandPoll = 100 * time.Millisecond

var commandEvents = [...]protocol.CommandEvent{
	command.Idle: protocol.CommandIdle, command.Stdout: protocol.CommandStdout, command.Stderr: protocol.CommandStderr,
	command.NeedsInput: protocol.CommandNeedsInput, command.Ended: protocol.CommandEnded,
}

// onCommand serves the calls for programs. The caller does not hold hostMu: the program's file
// system needs it.
func (s *server) onCommand(o protocol.Op, d *protocol.Decoder) error {
	if o == protocol.OpCommand {
		return s.startCommand(d)
	}
	var input []byte
	if o == protocol.OpCommandInput {
		input = slices.Clone(d.Bytes(protocol.MaxData))
	}
	p := s.programs.running()
	if p == nil {
		d.Fail("no program runs")
	}
	if err := d.End(); err != nil {
		return err
	}
	switch o {
	case protocol.OpCommandKill:
		s.killCommand()
		return nil
	case protocol.OpCommandInput:
		if !p.Input(input) {
			return protocol.Violation("input that was not asked for")
		}
		return s.countWrite(len(input))
	}
	e := p.Next(commandPoll)
	s.c.PutByte(byte(commandEvents[e.Kind]))
	if e.Kind != command.Ended {
		s.c.PutBytes(e.Data)
		return s.countRead(len(e.Data))
	}
	exit, err := s.programs.wait()
	s.notes.add(s.command, p)
	used := s.used()
	exit.Used.Read, exit.Used.Write = used.Read-s.beforeCommand.Read, used.Write-s.beforeCommand.Write
	exit.Used.Ops = used.Ops - s.beforeCommand.Ops
	s.c.PutExit(&exit)
	if err := s.putCommandError(err); err != nil {
		return err
	}
	s.c.PutBool(exit.TookAnother)
	s.c.PutBool(exit.MadeNothing)
	return nil
}

// maxVolumes limits those of one command.
const maxVolumes = 256

// onTerminal takes a part of the next command's terminal.
func (s *server) onTerminal(o protocol.Op, d *protocol.Decoder) error {
	switch {
	case o == protocol.OpTerminal:
		s.terminal = &wake.Terminal{Record: d.Text(), Line: d.Strings(), Warm: d.Bool()}
	case s.terminal == nil || len(s.terminal.Volumes) > maxVolumes:
		d.Fail("no terminal, or too many volumes")
	case o == protocol.OpVolume:
		s.terminal.Volumes = append(s.terminal.Volumes, wake.Volume{Path: d.Dir(), Folder: d.Dir(), Direct: d.Bool()})
	case o == protocol.OpReadOnly && len(s.terminal.Volumes) == 0:
		d.Fail("no volume")
	case o == protocol.OpReadOnly:
		s.terminal.Volumes[len(s.terminal.Volumes)-1].ReadOnly = true
	case o == protocol.OpFilter:
		s.terminal.Filter = true
	default:
		s.terminal.SavesOutput = true
	}
	return d.End()
}

func (s *server) startCommand(d *protocol.Decoder) error {
	spec := &command.Spec{Args: d.Strings(), Env: d.Strings(), Paths: d.Strings(), From: d.Strings(), Dir: d.Text()}
	spec.Results, spec.State = d.Dir(), d.Dir()
	spec.Stdin, spec.Combined = d.Bool(), d.Bool()
	spec.Terminal, s.terminal = s.terminal, nil
	if len(spec.Args) == 0 || s.programs.running() != nil {
		d.Fail("bad command")
	}
	if err := d.End(); err != nil {
		return err
	}
	if s.spec.Image != nil {
		spec.Image, spec.User = s.spec.Image.Digest, s.spec.Image.User
	} else if name := spec.Args[0]; !slices.Contains(s.spec.Run, name) {
		return s.putCommandError(fmt.Errorf("the script does not declare it; add //wake:allow run %.64s: %w",
			name, fs.ErrPermission))
	}
	spec.TCP, spec.Loopback, spec.Scratch = s.spec.TCP, s.spec.Loopback, s.spec.Scratch
	spec.File = s.spec.RunFiles[spec.Args[0]]
	spec.NodePaths = s.spec.NodePaths
	s.command, s.beforeCommand = spec, s.used()
	call := command.Call{
		Host: s.host, Owner: s.host.Owner(), Meter: meter{s}, Lock: &s.hostMu, Dial: s.host.Dial,
		Version: s.spec.Name + "@" + s.spec.Version,
	}
	return s.putCommandError(s.programs.start(spec, call))
}

// putCommandError appends an error for the script, or returns it if it ends the invocation.
func (s *server) putCommandError(err error) error {
	if over, ok := errors.AsType[*budgetError](err); ok {
		return over
	}
	if errors.Is(err, command.ErrMemory) {
		return &budgetError{Memory, formatSize(s.budget.Memory)}
	}
	if errors.Is(err, command.ErrScratch) {
		return &budgetError{Scratch, formatSize(s.spec.Scratch)}
	}
	if _, ok := errors.AsType[*command.SandboxError](err); ok {
		return &StartError{err}
	}
	if _, ok := errors.AsType[*wake.PermanentError](err); ok {
		s.notes.misled = fmt.Errorf("%s: %w", path.Base(s.command.Args[0]), err)
	}
	s.notes.lacksProgram = s.notes.lacksProgram || errors.Is(err, command.ErrUninstalled)
	s.c.PutError(err)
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

func (m meter) CountOp() error { return m.s.countOp() }

func (m meter) CountRead(n int) error { return m.s.countRead(n) }

func (m meter) CountWrite(n int) error { return m.s.countWrite(n) }

func (m meter) WriteLeft() int64 { return m.s.budget.Write - m.s.written.Load() }

// namesServer reports whether a program complains about a server that its function declares. The
// sandbox is then not the cause.
func namesServer(failure string, declared []string) bool {
	return slices.ContainsFunc(declared, func(address string) bool {
		host, port, _ := net.SplitHostPort(address) // it is canonical
		return strings.Contains(failure, address) || strings.Contains(failure, host+" port "+port)
	})
}
