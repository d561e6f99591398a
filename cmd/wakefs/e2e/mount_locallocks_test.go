package e2e

import (
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// TestLocalLocksSpareReadersFlush checks that with --local-locks only a writer's close reaches the
// node, and that a reader's lock still ends with its close.
func TestLocalLocksSpareReadersFlush(t *testing.T) {
	n := startNode(t, "--local-locks", "--metrics", "127.0.0.1:0")
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	flushed := func() bool {
		_, url, _ := strings.Cut(n.log.String(), "metrics")
		res, err := http.Get(strings.Fields(url)[0])
		check(err)
		page, err := io.ReadAll(res.Body)
		check(errors.Join(err, res.Body.Close()))
		return strings.Contains(string(page), `wakefs_mount_request_seconds_count{op="flush"}`)
	}
	check(unix.Mknod(n.path("f"), unix.S_IFREG|0o644, 0))
	r, err := os.Open(n.path("f"))
	check(err)
	check(unix.FcntlFlock(r.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_RDLCK}))
	check(r.Close())
	if flushed() {
		t.Error("a reader's close has sent a FLUSH")
	}
	w, err := os.OpenFile(n.path("f"), os.O_RDWR, 0)
	check(err)
	// A lock of the open file conflicts with those of its own process.
	check(unix.FcntlFlock(w.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}))
	check(w.Close())
	if !flushed() {
		t.Error("a writer's close has sent no FLUSH")
	}
	n.stop()
}
