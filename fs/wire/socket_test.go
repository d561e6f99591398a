package wire

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

// socketPair returns both ends of a TCP connection on loopback.
func socketPair(t *testing.T) (near, far *socket) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	wantCause(t, err, nil)
	defer l.Close()
	wrap := func(nc net.Conn, err error) *socket {
		wantCause(t, err, nil)
		t.Cleanup(func() { _ = nc.Close() }) // the test may have closed it
		return RawIO(nc).(*socket)
	}
	return wrap(net.Dial("tcp", l.Addr().String())), wrap(l.Accept())
}

func wantCause(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("the error is %v, want %v", err, want)
	}
}

// beyondBuffers is more than a connection can hold, in bytes, if its write buffer is small.
const beyondBuffers = 16 << 20

func TestSocketCarriesMoreThanItsBuffers(t *testing.T) {
	near, far := socketPair(t)
	data := make([]byte, beyondBuffers)
	_, err := rand.Read(data)
	wantCause(t, err, nil)
	sent := make(chan error, 1)
	go func() {
		_, err := io.Copy(near, bytes.NewReader(data))
		sent <- errors.Join(err, near.Close())
	}()
	_, err = far.Read(nil)
	wantCause(t, err, nil)
	got, err := io.ReadAll(far)
	wantCause(t, errors.Join(err, <-sent), nil)
	if !bytes.Equal(got, data) {
		t.Errorf("received %d bytes that differ from the %d sent", len(got), len(data))
	}
	if tcpBytes(Batched(far)) < beyondBuffers {
		t.Error("the liveness checks do not see the traffic")
	}
}

func TestSocketCallsCanBeInterrupted(t *testing.T) {
	for want, interrupt := range map[error]func(*socket) error{
		net.ErrClosed:          (*socket).Close,
		os.ErrDeadlineExceeded: func(s *socket) error { return s.SetDeadline(time.Now()) },
	} {
		near, far := socketPair(t)
		wantCause(t, near.SetWriteBuffer(32<<10), nil)
		ended := make(chan error, 2)
		for _, call := range []func([]byte) (int, error){near.Read, near.Write} {
			go func() {
				_, err := call(make([]byte, beyondBuffers))
				ended <- err
			}()
		}
		_, err := far.Read(make([]byte, 1)) // the write has begun
		wantCause(t, err, nil)
		wantCause(t, interrupt(near), nil)
		wantCause(t, <-ended, want)
		wantCause(t, <-ended, want)
	}
}

func TestSocketReportsAReset(t *testing.T) {
	near, far := socketPair(t)
	wantCause(t, errors.Join(far.SetLinger(0), far.Close()), nil)
	_, err := near.Read(make([]byte, 1))
	wantCause(t, err, syscall.ECONNRESET)
	_, err = near.Write(make([]byte, 1))
	wantCause(t, err, syscall.EPIPE)
}
