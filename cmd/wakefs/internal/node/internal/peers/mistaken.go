package peers

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Mistaken describes the nodes of another file system that expect one of theirs at this node's
// address. It returns "" if there are none.
func (s *Set) Mistaken() string {
	e := s.trust.Expected()
	if e == nil {
		return ""
	}
	host, _, err := net.SplitHostPort(e.From)
	if err != nil {
		host = e.From
	}
	return fmt.Sprintf("a node at %s expects file system %s at %s, but the node there serves another",
		host, e.System, s.addr)
}

// LogMistaken logs an error whenever Mistaken begins to report something, until ctx is canceled.
func (s *Set) LogMistaken(ctx context.Context, log *slog.Logger) {
	for logged := false; fs.Sleep(ctx, fs.UntilTick(time.Second)) == nil; {
		what := s.Mistaken()
		if what != "" && !logged {
			log.Error(what + ": is the data directory wrong, or its volume not mounted? See `wakefs status`")
		}
		logged = what != ""
	}
}
