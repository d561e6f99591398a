package wire

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// Package net announces each read and write to the Go scheduler as a system call that may block. In
// a process that was idle, that wakes the runtime's monitor thread, which then polls every 20 µs
// until the process is idle again. For a small message, this costs as many context switches as all
// the rest. The sockets of package net never block, so their calls need no announcement.

// socket is a TCP connection that reads and writes with raw system calls. Waiting, deadlines and
// Close remain those of package net.
type socket struct {
	*net.TCPConn
	raw syscall.RawConn
}

// RawIO returns a connection that behaves like nc, but wakes fewer threads if nc is TCP.
func RawIO(nc net.Conn) net.Conn {
	tcp, ok := nc.(*net.TCPConn)
	if !ok {
		return nc
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nc // its first use reports the error
	}
	return &socket{tcp, raw}
}

// NetConn returns the underlying connection.
func (s *socket) NetConn() net.Conn { return s.TCPConn }

// Read implements net.Conn.
func (s *socket) Read(p []byte) (int, error) {
	var n int
	var errno syscall.Errno
	err := s.raw.Read(func(fd uintptr) (done bool) {
		n, errno = transfer(syscall.SYS_READ, fd, p)
		return errno != syscall.EAGAIN
	})
	err = s.opError("read", err, errno)
	if err == nil && n == 0 && len(p) > 0 {
		return 0, io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (s *socket) Write(p []byte) (int, error) {
	var sent int
	var errno syscall.Errno
	err := s.raw.Write(func(fd uintptr) (done bool) {
		for errno = 0; errno == 0 && sent < len(p); {
			var n int
			n, errno = transfer(syscall.SYS_WRITE, fd, p[sent:])
			sent += n
		}
		return errno != syscall.EAGAIN
	})
	return sent, s.opError("write", err, errno)
}

// transfer makes one read or write. It limits the size, because the garbage collector cannot stop
// the thread meanwhile.
func transfer(call, fd uintptr, p []byte) (int, syscall.Errno) {
	data, size := unsafe.SliceData(p), min(len(p), maxBatch)
	for {
		n, _, errno := syscall.RawSyscall(call, fd, uintptr(unsafe.Pointer(data)), uintptr(size))
		if errno == 0 {
			return int(n), 0
		}
		if errno != syscall.EINTR {
			return 0, errno
		}
	}
}

// opError returns the error of waiting or else that of the system call, as package net words it.
func (s *socket) opError(op string, waiting error, errno syscall.Errno) error {
	if e, ok := waiting.(*net.OpError); ok {
		e.Op = op // instead of raw-read or raw-write
	}
	if waiting != nil || errno == 0 {
		return waiting
	}
	return &net.OpError{
		Op: op, Net: "tcp", Source: s.LocalAddr(), Addr: s.RemoteAddr(),
		Err: os.NewSyscallError(op, errno),
	}
}
