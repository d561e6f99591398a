package e2e

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// A fileServer is Samba or OpenSSH on loopback. As with inetd, each connection gets a process of
// its own, and passes through the test, which can so count the logins and break them at any point.
type fileServer struct {
	t        *testing.T
	dir      string // has the configuration
	root     string // has the shares, or is the user's home
	address  string
	settings []string // the parameters of fetch and deliver that reach it
	secret   string
	command  []string

	mu      sync.Mutex
	logins  int
	mode    serverMode
	fault   *serverFault
	between func() // if not nil, it is called before each packet of a client
	running map[*exec.Cmd]bool
}

type serverMode int

const (
	serverUp    serverMode = iota
	serverDown             // it hangs up at once
	serverHangs            // it stops responding in the middle of a session
)

// A serverFault strikes in one connection: before one of the client's packets, or at its end.
type serverFault struct {
	login, packet int
	strike        func()
}

func newFileServer(t *testing.T, programs ...string) *fileServer {
	testkit.NeedRoot(t) // as Samba and OpenSSH do
	base, _ := newServer(t, append(programs, "/usr/bin/rclone")...)
	s := &fileServer{t: t, dir: base.dir, root: base.dir + "/files", running: map[*exec.Cmd]bool{}}
	succeed(t, os.Chmod(s.dir, 0o755))
	succeed(t, os.Mkdir(s.root, 0o755))
	return s
}

// startSamba serves the shares archive and data to lab, whom three wrong passwords lock out.
func startSamba(t *testing.T) *fileServer {
	s := newFileServer(t, "/usr/sbin/smbd")
	config := "[global]\nload printers = no\nstrict locking = yes\noplocks = no\nusername map = DIR/users\nlog file = DIR/log\n"
	for _, key := range []string{"private dir", "lock directory", "state directory", "cache directory", "pid directory", "ncalrpc dir"} {
		config += key + " = DIR/state\n"
	}
	for _, share := range []string{"archive", "data"} {
		config += "[" + share + "]\nread only = no\npath = DIR/files/" + share + "\n"
	}
	saveFiles(t, s.dir, map[string]string{"smb.conf": strings.ReplaceAll(config, "DIR", s.dir), "users": "root = lab\n"})
	s.shell(`mkdir state files/archive files/data
		printf '%%s\n' %s %[1]s | pdbedit -s smb.conf -a -t -u root
		pdbedit -s smb.conf -P 'bad lockout attempt' -C 3`, serverPassword)

	s.serve("/usr/sbin/smbd", "--no-process-group", "-s", s.dir+"/smb.conf")
	s.settings = []string{"Kind=smb", "Server=" + s.address, "User=lab"}
	s.secret = serverPassword
	return s
}

// startSFTP serves only SFTP, to the holder of a key.
func startSFTP(t *testing.T) *fileServer {
	s := newFileServer(t, "/usr/sbin/sshd")
	config := `HostKey DIR/ed25519
HostKey DIR/ecdsa
AllowUsers root
AuthorizedKeysFile DIR/client.pub
StrictModes no
PasswordAuthentication no
KbdInteractiveAuthentication no
DisableForwarding yes
Subsystem sftp internal-sftp
ForceCommand internal-sftp -d DIR/files
`
	saveFiles(t, s.dir, map[string]string{"sshd.conf": strings.ReplaceAll(config, "DIR", s.dir)})
	s.shell(`mkdir -p /run/sshd files/import
		for kind in ed25519 ecdsa; do ssh-keygen -q -t $kind -N '' -f $kind; done
		ssh-keygen -q -t ed25519 -N '' -f client`)

	s.serve("/usr/sbin/sshd", "-i", "-f", s.dir+"/sshd.conf", "-E", s.dir+"/log")
	s.settings = []string{"Kind=sftp", "Server=" + s.address, "User=root", "HostKey=" + s.shell("cat ed25519.pub ecdsa.pub")}
	s.secret = s.shell("cat client")
	return s
}

func (s *fileServer) shell(format string, args ...any) string {
	s.t.Helper()
	return produce(s.t, s.dir, "bash", "-euc", fmt.Sprintf(format, args...))
}

func (s *fileServer) path(name string) string { return filepath.Join(s.root, name) }

// write makes a file appear whole.
func (s *fileServer) write(name, content string) {
	s.t.Helper()
	succeed(s.t, os.MkdirAll(filepath.Dir(s.path(name)), 0o755))
	succeed(s.t, os.WriteFile(s.dir+"/new", []byte(content), 0o644))
	succeed(s.t, os.Rename(s.dir+"/new", s.path(name)))
}

func (s *fileServer) serve(command ...string) {
	front, err := net.Listen("tcp", "127.0.0.1:0")
	succeed(s.t, err)
	back, err := net.Listen("tcp", "127.0.0.1:0")
	succeed(s.t, err)
	s.address = front.Addr().String()
	s.command = command

	var sessions sync.WaitGroup
	sessions.Go(func() {
		for {
			client, err := front.Accept()
			if err != nil {
				return
			}
			server, cmd, login := s.spawn(back)
			if cmd == nil {
				client.Close()
				continue
			}
			sessions.Go(func() { s.relay(client, server, cmd, login) })
		}
	})
	s.t.Cleanup(func() {
		s.set(serverDown)
		front.Close()
		sessions.Wait()
		back.Close()
	})
}

// spawn starts a process for a new connection, unless the server is down.
func (s *fileServer) spawn(back net.Listener) (server net.Conn, cmd *exec.Cmd, login int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mode == serverDown {
		return nil, nil, 0
	}

	check := func(err error) {
		if err != nil {
			panic(err) // Fatal is for the test's own goroutine
		}
	}
	server, err := net.Dial("tcp", back.Addr().String())
	check(err)
	accepted, err := back.Accept()
	check(err)
	defer accepted.Close()
	socket, err := accepted.(*net.TCPConn).File()
	check(err)
	defer socket.Close()

	cmd = exec.Command(s.command[0], s.command[1:]...)
	cmd.Stdin, cmd.Stdout = socket, socket
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	check(cmd.Start())
	s.running[cmd] = true
	s.logins++
	return server, cmd, s.logins
}

func (s *fileServer) relay(client, server net.Conn, cmd *exec.Cmd, login int) {
	var responses sync.WaitGroup
	responses.Go(func() {
		_, _ = io.Copy(client, server) // either may be killed
		client.Close()
	})

	buffer := make([]byte, 64<<10)
	for packet, ended := 1, false; !ended; packet++ {
		n, err := client.Read(buffer)
		ended = err != nil
		fault, hangs := s.faultAt(login, packet, ended)
		if fault != nil {
			fault.strike()
		}
		if !hangs {
			_, _ = server.Write(buffer[:n]) // the client learns of a failure by the other direction
		}
	}

	server.Close()
	responses.Wait()
	s.mu.Lock()
	delete(s.running, cmd)
	s.mu.Unlock()
	_ = cmd.Wait() // it ends with its connection, in any way
}

func (s *fileServer) faultAt(login, packet int, ended bool) (f *serverFault, hangs bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.between != nil {
		s.between()
	}
	if s.fault != nil && s.fault.login == login && (s.fault.packet == packet || ended) {
		f, s.fault = s.fault, nil
	}
	return f, s.mode == serverHangs && packet > 3
}

// arm sets a fault for one of the next logins, counting from 1. Packet 0 is the end.
func (s *fileServer) arm(login, packet int, strike func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = &serverFault{s.logins + login, packet, strike}
}

// interleave lets another user of the server act between any two requests, one call at a time.
func (s *fileServer) interleave(act func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.between = act
}

// deny makes an SFTP server refuse some requests, from the next login on.
func (s *fileServer) deny(requests string) {
	s.t.Helper()
	s.shell("sed -i '/^ForceCommand/{s/ -P .*//; s/$/ -P %s/}' sshd.conf", requests)
}

// set changes the mode, and kills the processes of the earlier one.
func (s *fileServer) set(mode serverMode) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mode = mode
	for cmd := range s.running {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // it may have ended
	}
}

func (s *fileServer) loginCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.logins
}
