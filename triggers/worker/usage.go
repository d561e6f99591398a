package worker

import (
	"time"

	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// onUsage serves the worker's request for the cluster's usage, a page at a time.
func (s *server) onUsage(d *protocol.Decoder) error {
	query, hour := protocol.UsageQuery(d.Uint()), time.Unix(d.Int(), 0)
	if err := d.End(); err != nil {
		return err
	}

	var err error
	switch query {
	case protocol.UsageOfHour:
		s.unreadUsage, err = s.host.Usage(hour)
	case protocol.UsageStored:
		s.unreadUsage, err = s.host.Stored()
	}
	if over := s.checkWall(); over != nil {
		return over
	}

	s.c.PutError(err)
	if err == nil {
		page := s.unreadUsage[:min(len(s.unreadUsage), protocol.UsagePage)]
		s.unreadUsage = s.unreadUsage[len(page):]
		s.c.PutUsage(page)
		s.c.PutBool(len(s.unreadUsage) > 0)
	}
	return nil
}
