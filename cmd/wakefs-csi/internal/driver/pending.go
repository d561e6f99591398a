package driver

import (
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// pending is the set of volumes or paths that calls are changing. After a timeout the caller
// repeats its call, while the first may still wait for the mount.
type pending struct{ names sync.Map }

// begin adds a name, or fails with codes.Aborted if it is in the set.
func (p *pending) begin(name string) error {
	if _, running := p.names.LoadOrStore(name, true); running {
		return status.Errorf(codes.Aborted, "an earlier call for %s is still running; try again", name)
	}
	return nil
}

func (p *pending) end(name string) { p.names.Delete(name) }
