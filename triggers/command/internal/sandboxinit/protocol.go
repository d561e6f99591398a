package sandboxinit

import (
	"encoding/json"
	"errors"
	"fmt"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

// How the node starts an init process.
const (
	Name     = "wakefs-sandbox"
	Variable = "WAKEFS_SANDBOX"

	fdNode = 3 // a socket to the node, which closes it to end the sandbox
	fdPlan = 4 // a file with the plan

	fdTree, fdScratch = 5, 6 // see Image.IsForeign
)

// Plan is what an init process builds.
type Plan struct {
	UID        int  // of the program
	UserNS     bool // the process is in a user namespace, and has that UID already
	User, Home string
	Binds      []Bind
	TmpSize    int64  // bytes
	Tasks      uint64 // processes and threads
	Scratch    string // the machine's directory for /tmp; empty to keep that in memory
	ExecView   bool   // files of the view can be executed, as far as it allows
	Network    Network
	PIDStart   PIDStart
	Image      *Image // nil unless the sandbox is a container; see image.go

	Users, Groups string   // further lines for /etc/passwd and /etc/group
	Watched       []string // the paths in Binds that the node serves; see watched.go
	WatchPrograms bool     // the view has MissingDir
}

// A Job is one program for an init process. The node sends it as four descriptors: a file with the
// job, and the program's three streams. A request without descriptors is for a scrub.
type Job struct {
	File, Dir string
	Args, Env []string
	HomeFiles []terminal.Entry // see furnish
	Memory    int64            // its budget in bytes; see memory.go
	AwaitJobs bool             // see leftovers.go
	Script    int              // the index in Args of a script that starts warm, or 0; see warm.go
	Reimport  bool             // the files that the warm parent has looked for have changed
}

// Message is what an init process tells the node. The first carries the descriptor of the FUSE
// connection, and the second those of /proc and /dev/shm. One with Done follows each job.
type Message struct {
	// If this is set, the message carries the socket that listens for it.
	Destination string `json:",omitempty"`
	// If this is set, it carries the descriptor that remounts an overlay, if there is one.
	Overlay bool `json:",omitempty"`
	// If this is set, it carries what the machine has at that path of Plan.Watched.
	Tree string `json:",omitempty"`
	// If this is set, it carries the FUSE connection for all those trees.
	Watched bool `json:",omitempty"`
	// If this is set, it carries the files of /proc/sysvipc.
	IPCLists bool `json:",omitempty"`
	// If this is set, the node responds with a text that differs after each change to a result.
	AsksChanges bool `json:",omitempty"`
	// If this is set, the node responds with a line: the path of such a result, or nothing.
	AsksAppends *AppendQuery `json:",omitempty"`

	Done     bool               `json:",omitempty"`
	Landlock bool               `json:",omitempty"` // it was in force
	LowPIDs  string             `json:",omitempty"` // why Plan.PIDStart is not in force
	Status   syscall.WaitStatus `json:",omitempty"`
	Error    string             `json:",omitempty"` // why the program did not start
	Errno    syscall.Errno      `json:",omitempty"` // the cause of Error
	Sandbox  bool               `json:",omitempty"` // the sandbox failed, not the start of the program

	Connecting        Attempt   `json:",omitempty"`
	Discarded         Discarded `json:",omitzero"`
	Killed            Leftovers `json:",omitzero"`
	KeepsChangingUser bool      `json:",omitempty"` // see oneuser.go
	Cold              string    `json:",omitempty"` // why a script did not start warm
	NewParent         int       `json:",omitempty"` // the warm parent, if this job has started it
	Unwatched         string    `json:",omitempty"` // why Plan.WatchPrograms is not in force

	Clean bool          `json:",omitempty"` // the response to a scrub: nothing of the last job is left
	CPU   time.Duration `json:",omitempty"` // of the sandbox so far, with Done and Clean
}

// An AppendQuery asks for a result to which a server or one of its descendants has appended.
type AppendQuery struct {
	Servers []int    // process IDs
	Logs    []uint64 // inodes that do not count
}

// ask sends a message, and returns the node's response.
func (m Message) ask() (string, error) {
	if err := m.send(); err != nil {
		return "", fmt.Errorf("ask the node: %w", err)
	}
	response, _, err := ReceiveFrom(fdNode)
	return string(response), err
}

// maxMessage limits an encoded message, in bytes.
const maxMessage = 16 << 10

func (m *Message) fail(err error) {
	if err != nil {
		m.Error = fmt.Sprintf("%.2000s", err)
		errors.As(err, &m.Errno)
	}
}

func (m Message) send(fds ...int) error {
	b, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return SendTo(fdNode, b, fds...)
}

func SendTo(socket int, data []byte, fds ...int) (err error) {
	var rights []byte
	if len(fds) > 0 {
		rights = unix.UnixRights(fds...)
	}
	for err = unix.EINTR; err == unix.EINTR; {
		err = unix.Sendmsg(socket, data, rights, nil, unix.MSG_NOSIGNAL)
	}
	return err
}

// ReceiveFrom returns the next message of a socket, which is empty at the end, and its descriptors.
func ReceiveFrom(socket int) (data []byte, fds []int, err error) {
	buf, control := make([]byte, maxMessage), make([]byte, unix.CmsgSpace(4*4))
	n, controlLen, flags := 0, 0, 0
	for err = unix.EINTR; err == unix.EINTR; {
		n, controlLen, flags, _, err = unix.Recvmsg(socket, buf, control, unix.MSG_CMSG_CLOEXEC)
	}
	if err != nil {
		return nil, nil, err
	}

	if list, err := unix.ParseSocketControlMessage(control[:controlLen]); err == nil && len(list) == 1 {
		fds, _ = unix.ParseUnixRights(&list[0]) // neither side sends anything else
	}
	if flags&unix.MSG_CTRUNC != 0 {
		CloseAll(fds)
		return nil, nil, unix.EMFILE
	}
	return buf[:n], fds, nil
}

func CloseAll(fds []int) {
	for _, fd := range fds {
		unix.Close(fd)
	}
}

// IsReadable waits until a socket has a message or has ended, and reports whether it has in time.
func IsReadable(fd int, timeout time.Duration) bool {
	for {
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(timeout.Milliseconds()))
		if err != unix.EINTR {
			return n > 0
		}
	}
}
