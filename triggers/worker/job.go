package worker

import (
	"fmt"
	"io/fs"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// This file serves what wake.Context.RunJob asks of the node besides its program.

func (s *server) onJob(o protocol.Op, d *protocol.Decoder) error {
	switch o {
	case protocol.OpFailure:
		return s.onFailure(d)
	case protocol.OpUnit:
		return s.onUnit(d)
	case protocol.OpMade:
		return s.onMade(d)
	}

	from, to := s.path(d), s.path(d)
	if err := d.End(); err != nil {
		return err
	}
	return s.host.MoveGuarded(from, to)
}

func (s *server) onFailure(d *protocol.Decoder) error {
	s.c.PutString(protocol.Clip(s.host.Failure()))
	return d.End()
}

func (s *server) onMade(d *protocol.Decoder) error {
	dir, pattern := s.path(d), d.Text()
	if err := d.End(); err != nil {
		return err
	}

	made, err := s.host.Made(dir, pattern)
	s.c.PutBool(made)
	return err
}

func (s *server) onUnit(d *protocol.Decoder) error {
	file, skip := s.path(d), d.Strings()
	if err := d.End(); err != nil {
		return err
	}

	own, sources, err := s.unitOf(file, skip)
	s.c.PutError(err)
	if err == nil {
		s.c.PutStrings(own)
		s.c.PutStrings(sources)
	}
	return nil
}

// maxUnitBytes limits the paths that stand for a unit, so that they leave room in a wake.Cmd.
const maxUnitBytes = wake.MaxCommand / 2

func (s *server) unitOf(file string, skip []string) (own, sources []string, err error) {
	own, sources, err = s.host.Unit(file, skip)
	if err != nil {
		return nil, nil, protocol.ErrOf(protocol.CodeOf(err)) // its text stays on the node
	}
	if len(strings.Join(sources, " ")) > maxUnitBytes {
		return nil, nil, fmt.Errorf("they have %d different owners and permissions, which are too many; give them the same: %w",
			len(sources), fs.ErrInvalid)
	}
	return own, sources, nil
}
