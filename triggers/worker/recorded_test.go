package worker

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/command"
	"github.com/wakefs/wakefs/triggers/internal/testhost"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
	"github.com/wakefs/wakefs/triggers/worker/internal/guest"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// A recording has one frame on each line, in hexadecimal, from its kind on. The node's and the
// worker's frames alternate. A recording is never changed: built functions send those frames.
func recordingName(version int) string { return fmt.Sprintf("testdata/protocol%d.txt", version) }

// TestRecordedFrames plays the worker of each version of the protocol. The node may have appended
// fields to its frames, and nothing else. A version without a recording gets one, and fails.
func TestRecordedFrames(t *testing.T) {
	testkit.Slow(t)
	used := map[protocol.Op]bool{}
	for version := 1; version <= script.NewestProtocol(); version++ {
		text, err := os.ReadFile(recordingName(version))
		if errors.Is(err, fs.ErrNotExist) && version == script.NewestProtocol() {
			record(t)
			t.Fatalf("commit the new %s", recordingName(version))
		}
		if err != nil {
			t.Fatal(err)
		}

		node, ended := startRecordedCall(t, version)
		got := readFrame(t, node)
		for i, line := range strings.Fields(string(text)) {
			frame, err := hex.DecodeString(line)
			switch {
			case err != nil:
				t.Fatal(err)
			case i%2 == 0 && !bytes.HasPrefix(got, frame):
				t.Fatalf("%s:%d: the node has sent\n%x, instead of\n%x", recordingName(version), i+1, got, frame)
			case i%2 == 1:
				got = askNode(t, node, frame)
			}
			if protocol.Kind(frame[0]) == protocol.KindCall {
				used[protocol.Op(frame[1])] = true
			}
		}

		want := completion{result: Failed, reason: "that was all", advice: protocol.RetryAdvice{After: time.Minute}}
		if done := <-ended; done != want {
			t.Errorf("version %d has ended with %+v", version, done)
		}
	}

	for op := protocol.OpStat; op < protocol.OpLimit; op++ {
		if !used[op] {
			t.Errorf("no recording has operation %d; raise script.NewestProtocol, and use it in useEveryOp", op)
		}
	}
}

func socketPair(t *testing.T) (a, b *protocol.Conn) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	a, b = protocol.NewConn(os.NewFile(uintptr(fds[0]), "a")), protocol.NewConn(os.NewFile(uintptr(fds[1]), "b"))
	t.Cleanup(func() {
		a.File.Close()
		b.File.Close()
	})
	return a, b
}

// recordedHost responds as the host did when a version was recorded.
type recordedHost struct {
	echoHost
	version int
}

func (h recordedHost) Made(dir, pattern string) (bool, error) {
	if h.version <= 7 {
		return false, wake.ErrNotSupported
	}
	return h.echoHost.Made(dir, pattern)
}

// startRecordedCall runs the node's side of a call, and returns the worker's end of its socket.
func startRecordedCall(t *testing.T, version int) (*protocol.Conn, <-chan completion) {
	now := time.Unix(1_800_000_000, 5)
	host := waketest.NewHost(map[string]string{"/in/a": "hello"}, func() time.Time { return now })
	host.Secrets = map[string]string{"key": "secret"}
	host.Problems = []wake.Problem{{ID: "disk-full/n/1", Kind: "disk-full", Node: "n", What: "it is full", Advice: "add one"}}
	host.Measured = []wake.Usage{{Owner: 1, Folder: "/in", Service: wake.ServiceFiles, Files: 2, Stored: 3}}
	host.Serve = func(r wake.Request) (wake.Response, error) {
		if r.NoRedirects {
			return wake.Response{Status: 302}, nil
		}
		return wake.Response{Status: 201, Header: r.Header, Body: append([]byte(r.Method+r.URL), r.Body...)}, nil
	}
	prog := &script.Program{Spec: &script.Spec{Name: "all", Version: "1", Run: []string{"sh"}}, Image: []byte(`{"N":1}`)}
	budget := wake.Budget{CPU: time.Hour, Wall: 2 * time.Hour, Memory: 1 << 30, Read: 2 << 30, Write: 3 << 30, Ops: 1 << 20}
	ours, theirs := socketPair(t)

	r := &run{
		p: &process{conn: ours}, prog: prog, attempt: 2, key: "the key", started: now,
		events: []wake.Event{{Type: wake.Arrive, Path: "/in/a", Name: "a", OldPath: "/old", Size: 5, Time: now}},
		server: server{
			host: recordedHost{echoHost{testhost.Of(host), make(chan struct{})}, version}, budget: budget, c: ours, spec: prog.Spec, ctx: context.Background(),
		},
	}
	r.server.programs.launcher = &launcher{Launcher: newProgramPool(t).launcher.Load().Launcher}
	r.server.programs.launcher.Kept = nil // the worker would count its goroutines as leaked
	r.server.programs.left = func() command.Limits { return command.Limits{CPU: budget.CPU, Memory: budget.Memory} }
	r.server.work = r.server.newWorkFolder(t.TempDir())

	ended := make(chan completion, 1)
	go func() {
		done, err := r.exchange()
		if err != nil {
			done.reason = err.Error()
		}
		r.server.close()
		ours.File.Close()
		ended <- done
	}()
	return theirs, ended
}

func readFrame(t *testing.T, c *protocol.Conn) []byte {
	t.Helper()
	kind, payload, err := c.Read()
	if err != nil {
		t.Fatal(err)
	}
	return append([]byte{byte(kind)}, payload...)
}

func sendFrame(t *testing.T, c *protocol.Conn, frame []byte) {
	t.Helper()
	c.Begin(protocol.Kind(frame[0]))
	c.Out = append(c.Out, frame[1:]...)
	if err := c.Send(); err != nil {
		t.Fatal(err)
	}
}

// askNode sends a worker's frame, and returns the node's answer without what depends on time: it
// waits for a program or a connection, and erases what a program has used. It has the numbers of
// the protocol, since the recordings lack those for waiting.
func askNode(t *testing.T, node *protocol.Conn, frame []byte) []byte {
	t.Helper()
	sendFrame(t, node, frame)
	if protocol.Kind(frame[0]) == protocol.KindDone {
		return nil
	}

	reply := readFrame(t, node)
	isOp := func(op protocol.Op) bool {
		return protocol.Kind(frame[0]) == protocol.KindCall && protocol.Op(frame[1]) == op
	}
	switch {
	case isOp(protocol.OpCommandNext) && reply[2] == 0: // idle
		return askNode(t, node, frame)
	case isOp(protocol.OpConn) && reply[2] == 0: // a read (0) or a write (1) is awaited with 2 or 3
		return askNode(t, node, []byte{frame[0], frame[1], frame[2] | 2, frame[3]})
	case isOp(protocol.OpCommandNext) && reply[2] == byte(protocol.CommandEnded):
		d := protocol.Decoder{Rest: reply[3:]}
		exit := d.Exit()
		exit.Used = wake.Budget{}
		erased := protocol.Conn{Out: slices.Clone(reply[:3])}
		erased.PutExit(&exit)
		return append(erased.Out, d.Rest...)
	}
	return reply
}

// record writes the recording of today's worker.
func record(t *testing.T) {
	node, _ := startRecordedCall(t, script.NewestProtocol())
	worker, theirs := socketPair(t)
	session := guest.NewSession(theirs.File)
	session.Output = io.Discard // its frames get no answer
	go func() {
		if _, err := session.Receive(); err == nil {
			_ = session.Serve(useEveryOp(session.Host()), 1<<30) // it ends with the test
		}
	}()

	var text strings.Builder
	for fromNode := readFrame(t, node); fromNode != nil; {
		sendFrame(t, worker, fromNode)
		fromWorker := readFrame(t, worker)
		fmt.Fprintf(&text, "%x\n%x\n", fromNode, fromWorker)
		fromNode = askNode(t, node, fromWorker)
	}
	if err := errors.Join(os.MkdirAll("testdata", 0o755), os.WriteFile(recordingName(script.NewestProtocol()), []byte(text.String()), 0o644)); err != nil {
		t.Fatal(err)
	}
}

// useEveryOp returns the handler of a recording.
func useEveryOp(host wake.Host) guest.Handler {
	return func(c *wake.Context, events []wake.Event) error {
		if err := errors.Join(useFiles(c), useHost(host), useNetwork(c), usePrograms(c), errorOf(c.Attention())); err != nil {
			return err
		}
		if err := errors.Join(c.Again(), errorOf(c.Stored()), errorOf(c.Usage(c.Deadline())), useJob(c)); err != nil {
			return err
		}
		if err := errors.Join(c.Reject(events[0], "it is no table"), c.SetProblem("login", "it is refused")); err != nil {
			return err
		}
		if c.Resumed() {
			return errors.New("the events are new")
		}
		if err := c.Postpone(events[0], time.Hour, "it is not accepted"); err != nil {
			return err
		}
		return &wake.RetryError{After: time.Minute, Err: errors.New("that was all")}
	}
}

// useHost makes the calls that a Context does not make for small files.
func useHost(host wake.Host) error {
	f, _, err := host.Open("/in/a", wake.OpenRead|wake.OpenWrite, 0)
	if err != nil {
		return err
	}
	_, _ = host.Share(f, f, 1) // the host refuses it
	return errors.Join(f.Close(), host.Mkdir("/plain", 0o750))
}

func errorOf[T any](_ T, err error) error { return err }

func useFiles(c *wake.Context) error {
	w, err := c.Append("/in/a")
	if err != nil {
		return err
	}
	c.Exists("/missing")
	return errors.Join(
		errorOf(w.Write([]byte("!"))), w.Close(), errorOf(c.SHA256("/in/a")), errorOf(c.ReadFile("/in/a")),
		c.WriteFile("/new/b", []byte("b")), c.Mkdir("/dir"), errorOf(c.Copy("/in/a", "/dir/copy")),
		c.WriteFileFrom("/out/r", []byte("r"), slices.Repeat([]string{"/in/a"}, protocol.MaxPage+1)...),
		c.Inherit("/new/b", "/in/a"), c.Rename("/new/b", "/dir/b"), c.Link("/dir/b", "/dir/c"),
		c.Symlink("b", "/dir/l"), errorOf(c.Readlink("/dir/l")), errorOf(c.Lstat("/dir/l")),
		c.Chmod("/dir/b", 0o640), c.Chown("/dir/b", 7, 8), c.Truncate("/dir/b", 3),
		c.Chtimes("/dir/b", time.Unix(1, 2), time.Unix(3, 4)), c.SetXattr("/dir/b", "user.x", []byte("y")),
		errorOf(c.GetXattr("/dir/b", "user.x")), errorOf(c.ListXattr("/dir/b")), c.RemoveXattr("/dir/b", "user.x"),
		errorOf(c.ReadDir("/dir")), c.Remove("/dir/c"),
	)
}

func useNetwork(c *wake.Context) error {
	conn, err := c.Dial("echo.test:7")
	if err != nil {
		return err
	}
	const url = "https://example.com/"
	header := map[string]string{"Accept": "text/plain"}
	if err := errors.Join(
		errorOf(c.HTTP(wake.Request{URL: url, NoRedirects: true})),
		errorOf(c.Secret("key")), errorOf(c.HTTP(wake.Request{Method: "POST", URL: url, Header: header, Body: []byte("x")})),
		errorOf(c.HTTP(wake.Request{Method: "PUT", URL: url, BodyFile: "/in/a", BodyOffset: 1, ResponseFile: "/answer"})),
		conn.SetDeadline(time.Unix(4_000_000_000, 0)), conn.StartTLS(),
		errorOf(conn.Write([]byte("ping"))), errorOf(io.ReadFull(conn, make([]byte, 4))),
	); err != nil {
		return err
	}
	_ = conn.CloseWrite() // the host refuses it
	return conn.Close()
}

func usePrograms(c *wake.Context) error {
	cmd := c.Command("sh", "-c", `test "$(cat)" = in && echo out; exit 3`)
	cmd.Stdin, cmd.Env = strings.NewReader("in"), []string{"A=b"}
	if out, err := cmd.Output(); string(out) != "out\n" {
		return fmt.Errorf("the program has printed %q: %w", out, err)
	}

	_, closed := io.Pipe()
	closed.Close()
	cmd = c.Command("sh", "-c", "echo x >&2; sleep 1000")
	cmd.Stderr = closed
	if err := cmd.Run(); !errors.Is(err, io.ErrClosedPipe) {
		return fmt.Errorf("the program was not killed: %w", err)
	}
	return nil
}

func useJob(c *wake.Context) error {
	job := wake.Job{Command: []string{"sh", "-c", ":"}, In: "/in", Out: "/out", Done: "/done", Expect: []string{"*"}}
	job.Volumes, job.Stdout = []wake.Volume{{Path: "/mnt/files", Folder: "/", Direct: true, ReadOnly: true}}, "{out}/a"
	job.Filter = true
	return c.RunJob(wake.Event{Path: "/in/a"}, job)
}
