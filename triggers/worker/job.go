package worker

import (
	"fmt"
	"io/fs"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// This file serves what wake.Context.RunJob asks of the node besides its program.

// These are optional interfaces of a wake.Host. Package wake documents their methods, and package
// host that of sampler.
type (
	failureHost interface{ Failure() string }
	sampler     interface {
		Samples(paths, skip []string) ([]string, error)
	}
	madeHost interface {
		Made(dir, pattern string) (bool, error)
	}
	guardedMover interface {
		MoveGuarded(oldPath, newPath string) error
	}
)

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
	if h, ok := s.host.(guardedMover); ok {
		return h.MoveGuarded(from, to)
	}
	return wake.ErrNotSupported
}

func (s *server) onFailure(d *protocol.Decoder) error {
	reason := ""
	if h, ok := s.host.(failureHost); ok {
		reason = h.Failure()
	}
	s.c.PutString(protocol.Clip(reason))
	return d.End()
}

func (s *server) onMade(d *protocol.Decoder) error {
	dir, pattern := s.path(d), d.Text()
	if err := d.End(); err != nil {
		return err
	}
	h, ok := s.host.(madeHost)
	if !ok {
		return wake.ErrNotSupported
	}

	made, err := h.Made(dir, pattern)
	s.c.PutBool(made)
	return err
}

func (s *server) onUnit(d *protocol.Decoder) error {
	file, skip := s.path(d), d.Strings()
	if err := d.End(); err != nil {
		return err
	}

	sources, err := s.sourcesOfUnit(file, skip)
	s.c.PutError(err)
	if err == nil {
		s.c.PutStrings(s.spec.OwnNeedsOf(file))
		s.c.PutStrings(sources)
	}
	return nil
}

// maxUnitBytes limits the paths that stand for a unit, so that they leave room in a wake.Cmd.
const maxUnitBytes = wake.MaxCommand / 2

func (s *server) sourcesOfUnit(file string, skip []string) ([]string, error) {
	parts := append(s.spec.NeedsOf(file), file)
	h, ok := s.host.(sampler)
	if !ok {
		return parts, nil
	}

	sources, err := h.Samples(parts, skip)
	if err != nil {
		return nil, protocol.ErrOf(protocol.CodeOf(err)) // its text stays on the node
	}
	if len(strings.Join(sources, " ")) > maxUnitBytes {
		return nil, fmt.Errorf("they have %d different owners and permissions, which are too many; give them the same: %w",
			len(sources), fs.ErrInvalid)
	}
	return sources, nil
}
