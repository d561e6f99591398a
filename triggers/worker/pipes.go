package worker

import (
	"errors"
	"io"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// pipes connect the node to a compiled function. Its output comes through one, so that it stays in
// order. Descriptor 2 is for its runtime, but libraries can write there too, so the node reads both
// all the time.
type pipes struct {
	output         *os.File
	stdout, stderr syscall.RawConn // of output, and of process.stderr
	started        *os.File        // the other end of fdStarting

	mu     sync.Mutex // held during a read
	to     *output    // nil between calls
	early  []byte     // what came between calls, such as from the initializers of libraries
	errors []byte     // the beginning of what came from stderr in the latest call
	called bool       // a call has begun
	buf    [64 << 10]byte
}

// newPipes returns the pipes, and the worker's ends: those for its output and for fdStarting. The
// caller closes stderr.
func newPipes(stderr *os.File) (p *pipes, output, starting *os.File, err error) {
	p = new(pipes)
	if p.output, output, err = os.Pipe(); err != nil {
		return nil, nil, nil, err
	}
	if p.started, starting, err = os.Pipe(); err != nil {
		return nil, nil, nil, errors.Join(err, p.output.Close(), output.Close())
	}

	// These fail only for a nil file.
	p.stdout, _ = p.output.SyscallConn()
	p.stderr, _ = stderr.SyscallConn()
	go p.follow(p.stdout)
	go p.follow(p.stderr)
	return p, output, starting, nil
}

// follow reads a pipe until either end is closed.
func (p *pipes) follow(pipe syscall.RawConn) {
	_ = pipe.Read(func(fd uintptr) (ended bool) {
		for {
			if n, err := p.read(pipe, fd); n <= 0 {
				return err != unix.EAGAIN
			}
		}
	})
}

func (p *pipes) read(pipe syscall.RawConn, fd uintptr) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	n, err := unix.Read(int(fd), p.buf[:])
	if n <= 0 {
		return n, err
	}

	if pipe == p.stderr && len(p.errors) < len(p.buf) {
		p.errors = append(p.errors, p.buf[:n]...)
	}
	if p.to != nil {
		p.to.add(p.buf[:n])
	} else if len(p.early) < len(p.buf) {
		p.early = append(p.early, p.buf[:n]...)
	}
	return n, err
}

// drain reads what is in the pipes now. They may be empty or closed.
func (p *pipes) drain() {
	for _, pipe := range []syscall.RawConn{p.stdout, p.stderr} {
		_ = pipe.Control(func(fd uintptr) { p.drainPipe(pipe, fd) })
	}
}

// drainPipe reads no more than a pipe holds, so that it ends even if the function keeps writing.
func (p *pipes) drainPipe(pipe syscall.RawConn, fd uintptr) {
	n, _ := p.read(pipe, fd)
	if n < len(p.buf) {
		return
	}

	size, _ := unix.FcntlInt(fd, unix.F_GETPIPE_SZ, 0) // it fails only for what is not a pipe
	for total := n; n == len(p.buf) && total < size; total += n {
		n, _ = p.read(pipe, fd)
	}
}

// redirect gives what is in the pipes to the present output, and all later text to out.
func (p *pipes) redirect(out *output) {
	p.drain()

	p.mu.Lock()
	defer p.mu.Unlock()
	p.to = out
	if out == nil {
		return
	}

	if len(p.early) > 0 {
		out.add(p.early)
		p.early = nil
	}
	if p.called { // a crash in an initializer belongs to the first call
		p.errors = nil
	}
	p.called = true
}

// errorText returns what a dead function wrote to descriptor 2 in its last call.
func (p *pipes) errorText() string {
	p.drain()

	p.mu.Lock()
	defer p.mu.Unlock()
	return string(p.errors)
}

// awaitStart waits until the function has replaced the worker, whose memory must not count as its.
func (p *pipes) awaitStart(timeout time.Duration) error {
	if err := p.started.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	_, err := io.Copy(io.Discard, p.started)
	return err
}

// close closes the node's ends. p may be nil.
func (p *pipes) close() {
	if p != nil {
		p.output.Close()
		p.started.Close()
	}
}
