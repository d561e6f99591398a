package guest

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// inputSize is the most input that the worker sends at once, in bytes.
const inputSize = 256 << 10

// RunCommand implements wake.Commands.
func (h *client) RunCommand(cmd *wake.Cmd) (exit wake.Exit, err error) {
	h.command.Lock()
	defer h.command.Unlock()
	if cmd.Terminal != nil {
		if err := h.sendTerminal(cmd.Terminal); err != nil {
			return exit, err
		}
	}

	lost := h.call(protocol.OpCommand, func(c *protocol.Conn) {
		for _, list := range [][]string{cmd.Args, cmd.Env, cmd.Paths, cmd.From} {
			c.PutStrings(list)
		}
		for _, dir := range []string{cmd.Dir, cmd.Results, cmd.State} {
			c.PutString(dir)
		}
		c.PutBool(cmd.Stdin != nil)
		c.PutBool(cmd.Stdout == cmd.Stderr) // wake.Cmd passes a pointer as Stderr
	}, func(d *protocol.Decoder) { err = d.Result() })
	if err = errors.Join(lost, err); err != nil {
		return exit, err
	}
	ended := false
	defer func() {
		if !ended { // a stream has failed or panicked
			err = errors.Join(err, h.call(protocol.OpCommandKill, func(*protocol.Conn) {}, nil))
		}
	}()
	var buf []byte
	for {
		var kind protocol.CommandEvent
		lost := h.call(protocol.OpCommandNext, func(*protocol.Conn) {}, func(d *protocol.Decoder) {
			kind = protocol.CommandEvent(d.Byte())
			if kind == protocol.CommandEnded {
				exit, err = d.Exit(), d.Result()
				exit.TookAnother, exit.MadeNothing = d.Bool(), d.Bool()
			} else {
				buf = append(buf[:0], d.Bytes(protocol.MaxData)...)
			}
		})
		switch kind {
		case protocol.CommandEnded:
			ended = true
			return exit, errors.Join(lost, err)
		case protocol.CommandStdout:
			_, err = cmd.Stdout.Write(buf)
		case protocol.CommandStderr:
			_, err = cmd.Stderr.Write(buf)
		case protocol.CommandNeedsInput:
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
	return h.call(protocol.OpCommandInput, func(c *protocol.Conn) { c.PutBytes(buf[:n]) }, nil)
}

// sendTerminal describes the terminal of the next command.
func (h *client) sendTerminal(t *wake.Terminal) error {
	err := h.call(protocol.OpTerminal, func(c *protocol.Conn) {
		c.PutString(t.Record)
		c.PutStrings(t.Line)
		c.PutBool(t.Warm)
	}, nil)
	if err != nil {
		return err
	}

	for _, v := range t.Volumes {
		err := h.call(protocol.OpVolume, func(c *protocol.Conn) {
			c.PutString(v.Path)
			c.PutString(v.Folder)
			c.PutBool(v.Direct)
		}, nil)
		if err == nil && v.ReadOnly {
			err = h.call(protocol.OpReadOnly, func(*protocol.Conn) {}, nil)
		}
		if err != nil {
			return err
		}
	}
	if t.SavesOutput {
		err = h.call(protocol.OpSavesOutput, func(*protocol.Conn) {}, nil)
	}
	if err == nil && t.Filter {
		err = h.call(protocol.OpFilter, func(*protocol.Conn) {}, nil)
	}
	return err
}
