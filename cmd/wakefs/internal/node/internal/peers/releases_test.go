package peers

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/wire"
)

// respondAsDistantRelease returns the caller's preamble with a release that is two later.
func respondAsDistantRelease(nc net.Conn) {
	defer nc.Close()
	var preamble [8]byte
	if _, err := io.ReadFull(nc, preamble[:]); err == nil {
		preamble[7] += 2
		_, _ = nc.Write(preamble[:]) // the caller reports a failure
	}
}

func TestCheckReleases(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		current := wire.NewServer(wire.ServerOptions{})
		current.Handle(PositionCall, func(context.Context, []byte) ([]byte, error) { return nil, nil })
		defer current.Close(context.Background())
		serve := map[string]func(net.Conn){"current": current.ServeConn, "distant": respondAsDistantRelease}
		options := wire.ClientOptions{Dial: func(_ context.Context, addr string) (net.Conn, error) {
			if serve[addr] == nil {
				return nil, net.ErrClosed
			}
			ours, theirs := net.Pipe()
			go serve[addr](theirs)
			return ours, nil
		}}

		for others, wantsRefusal := range map[[2]string]bool{
			{"down", "down"}: false, {"current", "distant"}: false, {"down", "distant"}: true,
		} {
			nodes := []fs.Member{{ID: "self", Addr: "current"}, {ID: "a", Addr: others[0]}, {ID: "b", Addr: others[1]}}
			err := CheckReleases(t.Context(), options, "self", nodes)
			if _, isRefused := errors.AsType[*wire.ReleaseError](err); isRefused != wantsRefusal || (err != nil) != wantsRefusal {
				t.Errorf("beside %v: %v", others, err)
			}
		}
	})
}
