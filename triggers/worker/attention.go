package worker

import (
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// onAttention serves the worker's request for the cluster's problems.
func (s *server) onAttention(d *protocol.Decoder) error {
	if err := d.End(); err != nil {
		return err
	}

	list, err := s.host.Attention()
	if over := s.checkWall(); over != nil {
		return over
	}
	s.c.PutError(err)
	if err == nil {
		s.c.PutProblems(list)
	}
	return nil
}
