package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/wake"
)

// relay connects the listening sockets of one sandbox to their destinations.
type relay struct {
	call Call
	fail func(error) // ends the program
	// slots has an element for each open connection. Further ones wait: a program does not learn
	// when the node has finished with a connection that it has closed.
	slots chan struct{}
	// hasSent is set once a server has taken data from the program, and hasMissed once a connection
	// could not be made.
	hasSent, hasMissed atomic.Bool

	killed context.Context // ends when the program is killed, and breaks all connections
	kill   context.CancelFunc
	// ended ends with the program. What it has sent until then is still delivered, as the kernel
	// would.
	ended   context.Context
	end     context.CancelFunc
	running sync.WaitGroup
}

func newRelay(call Call, fail func(error)) *relay {
	r := &relay{call: call, fail: fail, slots: make(chan struct{}, wake.MaxConnections)}
	r.killed, r.kill = context.WithCancel(context.Background())
	r.ended, r.end = context.WithCancel(r.killed)
	return r
}

// finish waits until all connections are closed. The program must have ended.
func (r *relay) finish() {
	r.end()
	r.running.Wait()
	r.kill()
}

// serve relays the connections to a listening socket, which it closes.
func (r *relay) serve(fd int, destination string) {
	r.running.Go(func() {
		socket := os.NewFile(uintptr(fd), destination)
		defer socket.Close()
		if err := r.acceptAll(socket, destination); err != nil {
			r.fail(err)
		}
	})
}

// acceptAll accepts connections until the program has ended and none is waiting. A net.Listener
// cannot tell the latter.
func (r *relay) acceptAll(socket *os.File, destination string) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	defer context.AfterFunc(r.ended, func() { _ = socket.SetDeadline(time.Now()) })()
	var failure error
	acceptWaiting := func(fd uintptr) (failed bool) {
		for failure == nil && r.killed.Err() == nil {
			accepted, _, err := unix.Accept4(int(fd), unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC)
			switch err {
			case nil:
				failure = r.start(accepted, destination)
			case unix.EAGAIN:
				return false
			case unix.EINTR, unix.ECONNABORTED:
			default:
				failure = &SandboxError{fmt.Errorf("accept a connection: %w", err)}
			}
		}
		return true
	}
	if err := raw.Read(acceptWaiting); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	err = raw.Control(func(fd uintptr) { acceptWaiting(fd) })
	return errors.Join(failure, err)
}

// start relays an accepted connection.
func (r *relay) start(fd int, destination string) error {
	file := os.NewFile(uintptr(fd), destination)
	defer file.Close()
	if err := r.charge(Meter.CountOp); err != nil {
		return err
	}
	program, err := net.FileConn(file)
	if err != nil {
		return &SandboxError{fmt.Errorf("accept a connection: %w", err)}
	}
	r.slots <- struct{}{} // a kill frees all
	r.running.Go(func() {
		defer func() { <-r.slots }()
		r.connect(program.(*net.TCPConn), destination)
	})
	return nil
}

func (r *relay) charge(count func(Meter) error) error {
	r.call.Lock.Lock()
	defer r.call.Lock.Unlock()
	return count(r.call.Meter)
}

// connect copies in both directions. The program sees any failure as a reset, so that it does not
// take it for the end of the data. The call's log has the reason.
func (r *relay) connect(program *net.TCPConn, destination string) {
	reset := func() {
		_ = program.SetLinger(0) // fails only if it is closed
		program.Close()
	}
	server, err := r.call.Dial(r.killed, destination)
	if err != nil {
		r.hasMissed.Store(true)
		reset()
		return
	}
	defer program.Close()
	defer context.AfterFunc(r.killed, reset)()
	received := make(chan struct{})
	go func() {
		defer close(received)
		switch readErr, _ := r.copy(program, server, Meter.CountRead); readErr {
		case nil: // the program has closed its end, but may have sent more before
		case io.EOF:
			_ = program.CloseWrite() // likewise, if it fails
		default:
			reset()
		}
	}()
	// If a write fails, the other goroutine gets the server's last words, and then the error.
	if readErr, _ := r.copy(sender{server, &r.hasSent}, program, Meter.CountWrite); readErr == io.EOF || readErr == nil {
		_ = server.CloseWrite() // a failure shows in the other direction too
		select {
		case <-received:
		case <-r.ended.Done():
		}
	}
	server.Close()
	<-received
}

// A sender records that a write has succeeded.
type sender struct {
	to      io.Writer
	hasSent *atomic.Bool
}

func (s sender) Write(p []byte) (int, error) {
	n, err := s.to.Write(p)
	if err == nil {
		s.hasSent.Store(true)
	}
	return n, err
}

// relayBuffer is the size of the buffer for one direction of a connection, in bytes.
const relayBuffer = 64 << 10

// copy copies until one side fails. An excess of the budget counts as a failed read.
func (r *relay) copy(to io.Writer, from io.Reader, count func(Meter, int) error) (readErr, writeErr error) {
	buf := make([]byte, relayBuffer)
	for readErr == nil && writeErr == nil {
		var n int
		n, readErr = from.Read(buf)
		if n == 0 {
			continue
		}
		if err := r.charge(func(m Meter) error { return count(m, n) }); err != nil {
			r.fail(err)
			return err, nil
		}
		_, writeErr = to.Write(buf[:n])
	}
	return readErr, writeErr
}
