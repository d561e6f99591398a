package worker

import (
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// This file serves the calls that make results and their directories. A result may have
// more sources than fit into a frame, so protocol.OpSources sends all but the last frame of them
// ahead.

// maxSourceBytes limits the paths of one result's sources, which the node holds in memory.
const maxSourceBytes = 64 << 20

func (s *server) onResult(o protocol.Op, d *protocol.Decoder) error {
	p := s.path(d)
	for range d.Count() {
		source := s.path(d)
		s.sources = append(s.sources, source)
		s.sourceBytes += len(source)
		if err := s.countOp(); err != nil {
			return err
		}
	}
	if err := d.End(); err != nil {
		return err
	}
	tooMany := s.sourceBytes > maxSourceBytes
	if o == protocol.OpSources && !tooMany {
		return nil
	}
	from := s.sources
	s.sources = nil
	s.sourceBytes = 0
	switch {
	case tooMany:
		return wake.ErrNameTooLong
	case o == protocol.OpRestrictResult:
		return s.host.RestrictResult(p, from)
	case len(s.files) >= maxOpen:
		return protocol.ErrTooManyOpen
	}
	f, err := s.host.CreateResult(p, from)
	if err != nil {
		return err
	}
	s.c.PutUint(s.addFile(f, wake.OpenWrite))
	return nil
}

func (s *server) onMakeDir(d *protocol.Decoder) error {
	p := s.path(d)
	forResult := d.Bool()
	if err := d.End(); err != nil {
		return err
	}
	return s.host.MakeDir(p, forResult)
}
