package api

import (
	"testing"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// A disk that other nodes cannot reach is away. It has failed only if its own node reports that.
func TestUnreachableDiskIsNotFailed(t *testing.T) {
	unreachable, broken := fs.ServerStatus{Failed: "connect: timed out"}, fs.ServerStatus{Failed: "input/output error"}
	for _, c := range []struct {
		status fs.ServerStatus
		heard  float64
		want   string
	}{
		{fs.ServerStatus{Free: 1}, 1, admin.DiskOK},
		{broken, 1, admin.DiskFailed},
		{unreachable, 0.4, admin.DiskAway},
	} {
		r := conscience.Reason{Last: c.status}
		r.Terms[conscience.Silence] = c.heard
		if got := stateOf(&r, &c.status, false, false, true); got != c.want {
			t.Errorf("status %+v, silence term %v: got %s, want %s", c.status, c.heard, got, c.want)
		}
	}
}
