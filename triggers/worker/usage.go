package worker

import (
	"fmt"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// onUsage serves the worker's request for the cluster's usage, a page at a time.
func (s *server) onUsage(d *protocol.Decoder) error {
	query, hour := protocol.UsageQuery(d.Uint()), time.Unix(d.Int(), 0)
	if err := d.End(); err != nil {
		return err
	}

	var err error
	switch metered, ok := s.host.(wake.Metered); {
	case !ok:
		err = fmt.Errorf("usage: %w", wake.ErrNotSupported)
	case query == protocol.UsageOfHour:
		s.unreadUsage, err = metered.Usage(hour)
	case query == protocol.UsageStored:
		s.unreadUsage, err = metered.Stored()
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
