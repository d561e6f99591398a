package worker

import (
	"errors"
	"io"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/hosttest"
	"github.com/wakefs/wakefs/triggers/internal/testhost"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
	"github.com/wakefs/wakefs/triggers/worker/internal/guest"
)

// TestHost checks that a function sees the node's Host unchanged through the socket.
func TestHost(t *testing.T) {
	hosttest.Run(t, "../hosttest/testdata", func(t *testing.T) hosttest.Files { return throughSocket(t) })
}

func TestRejectThroughSocket(t *testing.T) {
	host := waketest.NewHost(nil, nil)
	e := wake.Event{Type: wake.Arrive, Path: "/in/a\xff"}
	hosttest.Reject(t, proxyOf(t, host), e, func() string { return host.Rejected[e.Path] })
}

func TestSetProblemThroughSocket(t *testing.T) {
	host := waketest.NewHost(nil, nil)
	hosttest.SetProblem(t, proxyOf(t, host))
	if len(host.OwnProblems) != 1 || host.OwnProblems["login"] != "the key is wrong" {
		t.Errorf("the problems are %q", host.OwnProblems)
	}
}

// TestResultOfManySources has more sources than fit into a frame. The first and the last decide.
func TestResultOfManySources(t *testing.T) {
	c := wake.NewContext(throughSocket(t), wake.Invocation{})
	long := "/" + strings.Repeat("p", 200)
	from := slices.Concat([]string{"/first"}, slices.Repeat([]string{long}, 10_000), []string{"/last"})
	err := errors.Join(c.WriteFile("/first", nil), c.WriteFile(long, nil), c.WriteFile("/last", nil),
		c.Chown("/first", 7, 8), c.Chown("/last", 7, 8), c.Chmod("/last", 0o640),
		c.WriteFileFrom("/out/result", []byte("x"), from...))
	if err != nil {
		t.Fatal(err)
	}
	info, err := c.Stat("/out/result")
	if err != nil || info.UID() != 7 || info.Mode() != 0o640 || info.Size() != 1 {
		t.Errorf("the result is %v, of user %d; %v", info, info.UID(), err)
	}
}

// throughSocket returns a worker's Host, whose calls a server passes to an empty file system.
func throughSocket(t *testing.T) wake.Host { return proxyOf(t, waketest.NewHost(nil, nil)) }

// proxyOf returns a worker's Host, whose calls a server passes to host.
func proxyOf(t *testing.T, host *waketest.Host) wake.Host {
	node, worker := socketPair(t)
	s := &server{
		host:   testhost.Of(host),
		budget: wake.Budget{Read: math.MaxInt64, Write: math.MaxInt64, Ops: math.MaxInt64}, c: node,
	}
	ended := make(chan error, 1)
	go func() {
		for {
			_, payload, err := s.c.Read()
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
		worker.File.Close()
		if err := <-ended; err != io.EOF {
			t.Error(err)
		}
	})
	return guest.NewSession(worker.File).Host()
}
