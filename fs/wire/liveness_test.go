package wire

import (
	"net"
	"testing"
	"time"
)

// stuck is a connection that blocks writes until it is released.
type stuck struct {
	net.Conn
	writing, free chan struct{}
}

func (s stuck) Write(p []byte) (int, error) {
	s.writing <- struct{}{}
	<-s.free
	return len(p), nil
}

// TestOverlappingLivenessChecks covers a liveness check that is blocked in sending its ping, while
// a second check finds no calls left and stops the timer.
func TestOverlappingLivenessChecks(t *testing.T) {
	a, b := net.Pipe()
	defer a.Close()
	defer b.Close()
	s := stuck{a, make(chan struct{}, 9), make(chan struct{})}
	c := newClientConn(s, ClientOptions{}.withDefaults(), "there")
	c.calls[1] = newCall("ask", mGetAttr)
	c.pause = time.Millisecond
	c.timer = time.AfterFunc(time.Hour, c.checkLiveness)
	done := make(chan struct{})
	go func() {
		c.checkLiveness()
		close(done)
	}()
	<-s.writing
	c.mu.Lock()
	delete(c.calls, 1)
	c.mu.Unlock()
	c.checkLiveness()
	close(s.free)
	<-done
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		t.Errorf("the idle connection was closed: %v", c.err)
	}
	if c.timer != nil {
		t.Error("the first check rearmed the timer, although no call is left")
	}
}
