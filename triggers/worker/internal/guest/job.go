package guest

import (
	"errors"

	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// These methods are those of wake.Host for wake.Context.RunJob.

func (h *client) Failure() (reason string) {
	// The node has no error for it.
	_ = h.call(protocol.OpFailure, func(*protocol.Conn) {}, func(d *protocol.Decoder) { reason = d.Text() })
	return reason
}

func (h *client) Unit(file string, skip []string) (own, sources []string, err error) {
	if err := errors.Join(h.checked(file), h.checked(skip...)); err != nil {
		return nil, nil, err
	}

	lost := h.call(protocol.OpUnit, func(c *protocol.Conn) {
		c.PutString(file)
		c.PutStrings(skip)
	}, func(d *protocol.Decoder) {
		if err = d.Result(); err == nil {
			own, sources = d.Strings(), d.Strings()
		}
	})
	return own, sources, errors.Join(lost, err)
}

func (h *client) Made(dir, pattern string) (made bool, err error) {
	if err := h.checked(dir, pattern); err != nil {
		return false, err
	}

	err = h.call(protocol.OpMade, func(c *protocol.Conn) {
		c.PutString(dir)
		c.PutString(pattern)
	}, func(d *protocol.Decoder) { made = len(d.Rest) > 0 && d.Bool() })
	return made, err
}

func (h *client) MoveGuarded(oldPath, newPath string) error {
	return h.onPaths(protocol.OpMoveGuarded, oldPath, newPath)
}
