package worker

import (
	"io"
	"math"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/hosttest"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// TestHost checks that a function sees the node's Host unchanged through the socket.
func TestHost(t *testing.T) {
	hosttest.Run(t, "../hosttest/testdata", func(t *testing.T) wake.Host {
		fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			t.Fatal(err)
		}
		node, worker := os.NewFile(uintptr(fds[0]), "node"), os.NewFile(uintptr(fds[1]), "worker")
		s := &server{
			host:   waketest.NewHost(nil, nil),
			budget: wake.Budget{Read: math.MaxInt64, Write: math.MaxInt64, Ops: math.MaxInt64}, c: newConn(node),
		}
		ended := make(chan error, 1)
		go func() {
			for {
				_, payload, err := s.c.read()
				if err == nil {
					err = s.serve(payload)
				}
				if err != nil {
					s.close()
					ended <- err
					return
				}
			}
		}()
		t.Cleanup(func() {
			worker.Close()
			if err := <-ended; err != io.EOF {
				t.Error(err)
			}
			node.Close()
		})
		return &client{c: newConn(worker), die: func(err error) { t.Error(err); panic(err) }}
	})
}
