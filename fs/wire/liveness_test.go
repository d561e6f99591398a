package wire

import (
	"net"
	"testing"
	"time"
)

// stuck is a connection that takes nothing until it is free.
type stuck struct {
	net.Conn
	writing, free chan struct{}
}

func (s stuck) Write(p []byte) (int, error) {
	s.writing <- struct{}{}
	<-s.free
	return len(p), nil
}

// TestTwoLooks: while a look for signs of life waits to write, another may find that no call is left and end the looking.
func TestTwoLooks(t *testing.T) {
	a, b := net.Pipe()
	defer a.Close()
	defer b.Close()
	s := stuck{a, make(chan struct{}, 9), make(chan struct{})}
	c := newClientConn(s, ClientOptions{}.withDefaults(), "there")
	c.calls[1] = newCall("ask", mGetAttr)
	c.pause = time.Millisecond
	c.timer = time.AfterFunc(time.Hour, c.look)
	done := make(chan struct{})
	go func() {
		c.look()
		close(done)
	}()
	<-s.writing
	c.mu.Lock()
	delete(c.calls, 1)
	c.mu.Unlock()
	c.look()
	close(s.free)
	<-done
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		t.Errorf("the idle connection was closed: %v", c.err)
	}
	if c.timer != nil {
		t.Error("the first look armed the timer again, though no call is left")
	}
}
