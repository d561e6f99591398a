// Package keeper holds a mount's connection to the kernel while no process serves it.
//
// A Keeper is a small process of its own. A server, which is a node or a mount, reaches it with
// Dial and gives it the descriptors of its mount. If the server exits, programs wait instead of
// failing, and the next server inherits the descriptors. The keeper interprets neither the requests
// nor the kept memory (package fs/kept), so it need not be upgraded with the servers.
//
// The keeper also writes the notifications that can wait for a request. A server that was killed in
// such a write could not exit, and its successor could not start.
//
// Each of the two types has one mutex, under which no other lock is taken.
package keeper

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"

	"golang.org/x/sys/unix"
)

// The protocol is fixed, because a keeper outlives upgrades. A message is one packet: its type, an
// ID of 8 bytes, and a body. The keeper acknowledges each message of a server, even an unknown one.
const (
	// From the keeper.
	msgHello   = 'H' // the previous server has exited; with the descriptors of its mount, if any
	msgAck     = 'A' // the message with this ID is done
	msgExpired = 'X' // the inherited mount has waited too long, and its descriptors must be closed

	// From a server.
	msgKeep   = 'K' // with descriptors; the body is the mount point
	msgResume = 'R' // the inherited mount is served from now on
	msgDrop   = 'D' // the mount has ended, or must end
	msgNotify = 'N' // the body is FUSE notifications, to be written in order

	network    = "unixpacket"
	headerSize = 9
	// MaxNotify limits the notifications of one message, in bytes.
	MaxNotify = 32 << 10
)

// The descriptors of a mount, in the order in which they are sent.
const (
	fdDevice = iota // /dev/fuse
	fdClone         // a clone of it, for notifications; see heldMount.abort
	fdMemory        // the kept memory
	fdCount
)

type message struct {
	kind byte
	id   uint64
	body []byte
	fds  []int // none, or fdCount
}

func send(c *net.UnixConn, m message) error {
	packet := binary.LittleEndian.AppendUint64([]byte{m.kind}, m.id)
	var rights []byte
	if len(m.fds) > 0 {
		rights = unix.UnixRights(m.fds...)
	}
	_, _, err := c.WriteMsgUnix(append(packet, m.body...), rights, nil)
	return err
}

// receive reads a message, whose body aliases buf. The caller owns its descriptors.
func receive(c *net.UnixConn, buf []byte) (m message, err error) {
	rights := make([]byte, unix.CmsgSpace(4*fdCount))
	n, rightsLen, flags, _, err := c.ReadMsgUnix(buf, rights)
	if err != nil {
		return m, err
	}
	control, err := unix.ParseSocketControlMessage(rights[:rightsLen])
	if err == nil && len(control) > 0 {
		m.fds, err = unix.ParseUnixRights(&control[0])
	}
	truncated := n < headerSize || flags&(unix.MSG_TRUNC|unix.MSG_CTRUNC) != 0 || len(m.fds)%fdCount != 0
	if err != nil || truncated {
		closeAll(m.fds...)
		return message{}, errors.Join(err, io.ErrUnexpectedEOF)
	}
	m.kind, m.id, m.body = buf[0], binary.LittleEndian.Uint64(buf[1:]), buf[headerSize:n]
	return m, nil
}

func closeAll(fds ...int) {
	for _, fd := range fds {
		_ = unix.Close(fd) // none has anything to flush
	}
}

// checkPeer refuses a process of another user. The descriptors give access to all files.
func checkPeer(c *net.UnixConn) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	var peer *unix.Ucred
	closed := raw.Control(func(fd uintptr) {
		peer, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	})
	if err := errors.Join(closed, err); err != nil {
		return err
	}
	if int(peer.Uid) != os.Geteuid() {
		return fmt.Errorf("the other process belongs to user %d, and this one to user %d; run both as the same user",
			peer.Uid, os.Geteuid())
	}
	return nil
}

// maxPath is the kernel's limit on the path of a socket, in bytes.
const maxPath = 107

func address(path string) (*net.UnixAddr, error) {
	if path == "" || len(path) > maxPath {
		return nil, fmt.Errorf("the path of a socket must have 1 to %d bytes; choose another", maxPath)
	}
	return &net.UnixAddr{Net: network, Name: path}, nil
}
