package worker

import (
	"fmt"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// onSetProblem serves the worker's report that its function needs a person, or no longer does.
func (s *server) onSetProblem(d *protocol.Decoder) error {
	name, text := d.Text(), d.Text()
	if err := d.End(); err != nil {
		return err
	}

	if setter, ok := s.host.(wake.ProblemSetter); ok {
		s.c.PutError(setter.SetProblem(name, text))
	} else {
		s.c.PutError(fmt.Errorf("set problem: %w", wake.ErrNotSupported))
	}
	return nil
}
