package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/textproto"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// A sampleServer is the other end of a sample during one run. Its CPU time is not counted.
type sampleServer struct {
	config     *config
	dir        string // for its files
	address    string // HOST:PORT
	keyID, key string // the values of the secrets id and key
	stop       func() error
}

// sampleServers has the function that starts the server of a sample, if the sample needs one.
var sampleServers = map[string]func(*sampleServer, context.Context) error{
	"webhook": (*sampleServer).startWeb, "mirror": (*sampleServer).startWeb, "alert": (*sampleServer).startWeb,
	"send": (*sampleServer).startCentre, "deliver": (*sampleServer).startWebDAV,
	"email": (*sampleServer).startSMTP, "mqtt": (*sampleServer).startMQTT,
	"postgres": (*sampleServer).startPostgres,
}

// startSampleServer returns a server that needs stop, even with an error.
func startSampleServer(ctx context.Context, c *config, dir, sample string) (*sampleServer, error) {
	const secret = "a secret of the benchmark"
	s := &sampleServer{config: c, dir: dir, keyID: secret, key: secret, stop: func() error { return nil }}
	if err := os.MkdirAll(dir, 0o755); err != nil || sampleServers[sample] == nil {
		return s, err
	}
	return s, sampleServers[sample](s, ctx)
}

// startWeb accepts any request.
func (s *sampleServer) startWeb(context.Context) error {
	service := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // the sample notices a broken request
	}))
	s.address = service.Listener.Addr().String()
	s.stop = func() error {
		service.Close()
		return nil
	}
	return nil
}

// startCentre starts a second node, which has the bucket "bucket".
func (s *sampleServer) startCentre(ctx context.Context) error {
	n, err := newNode(s.config, s.dir)
	if err != nil {
		return err
	}
	s.stop = func() error { return releaseAll([]*node{n}) }
	n.more = []string{"--s3", "127.0.0.1:0"}
	if _, err := n.start(ctx); err != nil {
		return err
	}

	key, err := ask(ctx, n, admin.AddS3Key, admin.S3Key{Name: "bench", GIDs: []uint32{0}, AllBuckets: true})
	if err != nil {
		return err
	}
	s.address, s.keyID, s.key = strings.TrimPrefix(key.Endpoint, "http://"), key.ID, key.Secret
	_, err = n.folders("bucket")
	return err
}

// startSMTP accepts and discards any mail.
func (s *sampleServer) startSMTP(context.Context) error {
	return s.listen(func(conn net.Conn) {
		text := textproto.NewConn(conn)
		for reply := "220 ready"; text.PrintfLine("%s", reply) == nil; {
			line, err := text.ReadLine()
			if err != nil {
				return
			}
			reply = "250 done"
			if line == "DATA" && text.PrintfLine("354 go on") == nil {
				_, _ = io.Copy(io.Discard, text.DotReader()) // the next read fails too
			}
		}
	})
}

// startMQTT acknowledges a login and one message on each connection.
func (s *sampleServer) startMQTT(context.Context) error {
	return s.listen(func(conn net.Conn) {
		r := bufio.NewReader(conn)
		for _, ack := range []string{"\x20\x02\x00\x00", "\x40\x02\x00\x01"} {
			_, err := r.ReadByte()
			size, lost := binary.ReadUvarint(r)
			if _, short := r.Discard(int(size)); errors.Join(err, lost, short) != nil {
				return
			}
			_, _ = io.WriteString(conn, ack) // the sample notices a missing one
		}
		_, _ = io.Copy(io.Discard, r) // until the sample hangs up
	})
}

// listen passes each connection to serve, and then closes the connection.
func (s *sampleServer) listen(serve func(net.Conn)) error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	s.address, s.stop = l.Addr().String(), l.Close

	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go func() {
				defer conn.Close()
				serve(conn)
			}()
		}
	}()
	return nil
}

// startWebDAV serves the folder "import" to any user.
func (s *sampleServer) startWebDAV(ctx context.Context) error {
	if err := errors.Join(os.Mkdir(filepath.Join(s.dir, "import"), 0o755), s.chooseAddress()); err != nil {
		return err
	}
	return s.run(ctx, exec.Command("rclone", "serve", "webdav", s.dir, "--addr", s.address, "--config", os.DevNull))
}

// startPostgres has the table "orders" for the rows of tableLine, and trusts the user "wakefs".
func (s *sampleServer) startPostgres(ctx context.Context) error {
	const nobody = 65534
	asUser := func(name string, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, findProgram(name), args...)
		cmd.Dir = s.dir
		if os.Geteuid() == 0 { // which PostgreSQL refuses
			cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
		}
		return cmd
	}
	if err := errors.Join(os.Chmod(s.dir, 0o777), s.chooseAddress()); err != nil {
		return err
	}
	if out, err := asUser("initdb", "--no-sync", "--no-locale", "-U", "wakefs", "data").CombinedOutput(); err != nil {
		return fmt.Errorf("initdb: %w: %s", err, out)
	}

	host, port, _ := net.SplitHostPort(s.address) // it is a listener's
	if err := s.run(ctx, asUser("postgres", "-D", "data", "-F", "-h", host, "-p", port, "-k", "")); err != nil {
		return err
	}
	return s.await(ctx, func() error {
		return program(ctx, "psql", "-X", "-h", host, "-p", port, "-U", "wakefs", "postgres", "-c",
			"create table orders (id int, name text, city text, amount numeric, note text)")
	})
}

// findProgram returns the path of a program, or "". Debian keeps PostgreSQL's server out of PATH.
func findProgram(name string) string {
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + name); len(found) > 0 {
		return found[0]
	}
	found, _ := exec.LookPath(name) // "" says that it is missing
	return found
}

// chooseAddress finds a free port for a program.
func (s *sampleServer) chooseAddress() error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	s.address = l.Addr().String()
	return l.Close()
}

// run starts a program, and waits until the program listens.
func (s *sampleServer) run(ctx context.Context, cmd *exec.Cmd) error {
	if err := cmd.Start(); err != nil {
		return err
	}
	s.stop = func() error {
		err := cmd.Process.Signal(os.Interrupt)
		_ = cmd.Wait() // it reports the signal
		return err
	}

	return s.await(ctx, func() error {
		conn, err := net.Dial("tcp", s.address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// await repeats a request until the server has started.
func (s *sampleServer) await(ctx context.Context, request func() error) error {
	for began := time.Now(); ; {
		err := request()
		if err == nil || time.Since(began) > startTimeout || fs.Sleep(ctx, 50*time.Millisecond) != nil {
			return err
		}
	}
}
