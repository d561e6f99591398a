package e2e

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// These tests run the samples that use TCP against real servers, each with TLS and a login. The
// first attempt of every call fails after its effect.

const serverPassword = "not-a-real-password"

// A server is a program of Debian that a test starts on loopback, as nobody if the test is root.
type server struct {
	t         *testing.T
	dir       string
	port      string
	cert, key string // for localhost
	log       *logBuffer
}

// newServer prepares a server. It returns the last file that matches each glob.
func newServer(t *testing.T, globs ...string) (s *server, files []string) {
	for _, glob := range append(globs, "/usr/bin/openssl") {
		found, _ := filepath.Glob(glob)
		if len(found) == 0 && os.Getenv("WAKEFS_SERVERS") == "required" {
			t.Fatalf("%s is not installed", glob)
		} else if len(found) == 0 {
			t.Skipf("needs %s, which .ci/run installs", glob)
		}
		files = append(files, found[len(found)-1])
	}
	dir, err := os.MkdirTemp("", "wakefs-server-")
	if err != nil {
		t.Fatal(err)
	}
	s = &server{t: t, dir: dir, cert: dir + "/cert.pem", key: dir + "/key.pem", log: new(logBuffer)}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the server's output:\n%s", s.log)
		}
		os.RemoveAll(dir)
	})
	if err := os.Chmod(dir, 0o777); err != nil {
		t.Fatal(err)
	}
	_, s.port, _ = net.SplitHostPort(testkit.Addr(t))
	s.run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2",
		"-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost", "-keyout", s.key, "-out", s.cert)
	t.Setenv("SSL_CERT_FILE", s.cert) // for the node
	return s, files
}

func (s *server) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env = s.dir, []string{"PATH=/usr/bin:/bin", "LANG=C.UTF-8", "HOME=" + s.dir}
	if os.Geteuid() == 0 {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	}
	return cmd
}

func (s *server) run(program string, args ...string) string {
	s.t.Helper()
	out, err := s.command(program, args...).CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", program, err, out)
	}
	return string(out)
}

func (s *server) write(name, content string) {
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(content), 0o644); err != nil {
		s.t.Fatal(err)
	}
}

// start starts a program, and waits until the output of those so far contains ready.
func (s *server) start(ready, program string, args ...string) {
	s.t.Helper()
	cmd := s.command(program, args...)
	cmd.Stdout, cmd.Stderr = s.log, s.log
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() {
		_ = cmd.Process.Signal(os.Interrupt)
		_ = cmd.Wait()
	})
	s.await(ready, 1)
}

func (s *server) await(text string, times int) {
	s.t.Helper()
	testkit.Eventually(s.t, "the server's output has "+text, func() error {
		if strings.Count(s.log.String(), text) < times {
			return errors.New("not yet")
		}
		return nil
	})
}

// node starts a node with a sample for the server and the folder /in.
func (s *server) node(sample, params string, flags ...string) *testNode {
	t, address := s.t, "localhost:"+s.port
	n := startNode(t, append(flags, "--allow-tcp", address)...)
	source, err := os.ReadFile(filepath.Join("../../../triggers/examples", sample, sample+".go"))
	if err != nil {
		t.Fatal(err)
	}
	add := wakefsCommand(t.Context(), "secret", "add", "pass", "--data", n.data, "--owner", fmt.Sprint(os.Geteuid()))
	add.Stdin = strings.NewReader(serverPassword)
	if out, err := add.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	n.write("triggers/"+sample+".params", "In: /in\nPassword: pass\nServer: "+address+"\n"+params)
	text := strings.Replace(string(source), "import (", "import (\n\ttesterrors \"errors\"", 1)
	n.deploy(sample, strings.Replace(text, "func Handle(", "func handle(", 1)+`
func Handle(c *wake.Context, e wake.Event) error {
	err := handle(c, e)
	if err == nil && c.Attempt() == 1 {
		return testerrors.New("it fails after its effect")
	}
	return wake.Permanent(err)
}
`)
	return n
}

// handle lets a file arrive, and returns the sample's log once it has handled that twice.
func (s *server) handle(n *testNode, sample, name, content string) (log string) {
	s.t.Helper()
	const done, dead = `"result":"done"`, `"result":"dead"`
	before := strings.Count(n.ok("function", "logs", sample, "--json"), done)
	n.write("in/"+name, content)
	n.eventually("the file is handled", func() error {
		log = n.ok("function", "logs", sample, "--json")
		if strings.Count(log, done) == before && !strings.Contains(log, dead) {
			return errors.New(log)
		}
		return nil
	})
	if strings.Contains(log, dead) || !strings.Contains(log, "after its effect") || !strings.Contains(log, `"address":"localhost:`) {
		s.t.Fatalf("the log:\n%s", log)
	}
	return log
}

// newPostgres starts PostgreSQL, which lets the user wakefs log in by TLS. query runs psql.
func newPostgres(t *testing.T) (s *server, query func(sql string) string) {
	s, programs := newServer(t, "/usr/lib/postgresql/*/bin/initdb", "/usr/bin/psql")
	bin := filepath.Dir(programs[0])
	s.run(programs[0], "--no-sync", "--no-locale", "-E", "UTF8", "-U", "admin", "data")
	s.write("data/pg_hba.conf", "local all admin trust\nhostssl all wakefs 127.0.0.1/32 scram-sha-256\n")
	s.start("ready to accept connections", bin+"/postgres", "-D", "data", "-F", "-h", "127.0.0.1", "-p", s.port, "-k", s.dir,
		"--ssl=on", "--ssl_cert_file="+s.cert, "--ssl_key_file="+s.key)
	query = func(sql string) string {
		return s.run(bin+"/psql", "-XAtq", "-h", s.dir, "-p", s.port, "-U", "admin", "postgres", "-c", sql)
	}
	query(`create user wakefs password '` + serverPassword + `'; grant create on schema public to wakefs`)
	return s, query
}

func TestSamplePostgres(t *testing.T) {
	s, query := newPostgres(t)
	query(`create table orders (id int, "it""em); --" text, added date default now()); grant all on orders to wakefs`)
	n := s.node("postgres", "Table: orders\nRootCert: "+s.cert+"\n", "--allow-run", "psql", "--run-path", s.cert)

	s.handle(n, "postgres", "'); drop table orders; --\n\\q.csv",
		"id,\"it\"\"em); --\"\n1,tea\n2,\"x\n\\.\n\\q\"\n3,'); drop table orders; --\n4,\n5,\"\\N\t:USER ü\"\n")
	s.handle(n, "postgres", "b.csv", "id,\"it\"\"em); --\"\n1,tea\n")
	const want = `1|"tea"` + "\n" + `1|"tea"` + "\n" + `2|"x\n\\.\n\\q"` + "\n" + `3|"'); drop table orders; --"` + "\n4|\n" +
		`5|"\\N\t:USER ü"` + "\n"
	if got := query(`select id, to_json("it""em); --") from orders order by id`); got != want {
		t.Errorf("the table has\n%s\nwant\n%s", got, want)
	}
}

// smtpServer prints each message as Python's parser sees it.
const smtpServer = `
import email, email.policy, hashlib, signal, ssl, sys
from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult

port, cert, key, password = sys.argv[1:]

class Handler:
    async def handle_DATA(self, server, session, envelope):
        m = email.message_from_bytes(envelope.content, policy=email.policy.default)
        print("message", m["Message-ID"], envelope.rcpt_tos, m["Bcc"], ascii(m.get_filename()),
              hashlib.sha256(m.get_payload(decode=True)).hexdigest())
        return "250 accepted"

def check(server, session, envelope, mechanism, given):
    return AuthResult(success=given == (b"files", password.encode()), handled=False)

tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
tls.load_cert_chain(cert, key)
Controller(Handler(), hostname="127.0.0.1", port=int(port), server_hostname="localhost", ready_timeout=180,
           tls_context=tls, require_starttls=True, auth_required=True, authenticator=check).start()
print("listening")
signal.pause()
`

func TestSampleEmail(t *testing.T) {
	s, _ := newServer(t, "/usr/lib/python3/dist-packages/aiosmtpd")
	s.start("listening", "/usr/bin/python3", "-uc", smtpServer, s.port, s.cert, s.key, serverPassword)
	n := s.node("email", "User: files\nFrom: files@example.com\nTo: a@example.com\n")
	content := strings.Repeat("\x00\xff\r\n.\r\n", 100_000)
	log := s.handle(n, "email", "ü \"x\"\r\nBcc: b@example.com.txt", content)
	end := fmt.Sprintf(`@example.com> ['a@example.com'] None '\xfc "x"\r\nBcc: b@example.com.txt' %x`, sha256.Sum256([]byte(content)))
	s.wantTwice("message <", end)

	const forwarded = "Subject: hello\r\n\r\ntext\r\n"
	s.handle(n, "email", "a.eml", forwarded)
	s.await(fmt.Sprintf("'a.eml' %x", sha256.Sum256([]byte(forwarded))), 2)
	if !strings.Contains(log, `"tls":true`) {
		t.Errorf("the log:\n%s", log)
	}
}

// wantTwice checks that two lines of the output have a beginning, and are the same up to the end.
func (s *server) wantTwice(beginning, end string) {
	s.t.Helper()
	s.await(beginning, 2)
	var lines []string
	for line := range strings.Lines(s.log.String()) {
		if strings.HasPrefix(line, beginning) {
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	if len(lines) != 2 || lines[0] != lines[1] || !strings.HasSuffix(lines[0], end) {
		s.t.Errorf("got %q, want twice the same, ending in %s", lines, end)
	}
}

func TestSampleMQTT(t *testing.T) {
	s, programs := newServer(t, "/usr/sbin/mosquitto", "/usr/bin/mosquitto_sub")
	s.run("mosquitto_passwd", "-b", "-c", "passwords", "files", serverPassword)
	s.write("settings", fmt.Sprintf("listener %s 127.0.0.1\ncertfile %s\nkeyfile %s\npassword_file passwords\n",
		s.port, s.cert, s.key))
	s.start(" running", programs[0], "-v", "-c", "settings")
	s.start("Sending SUBACK", programs[1], "-h", "localhost", "-p", s.port, "--cafile", s.cert,
		"-u", "files", "-P", serverPassword, "-t", "#", "-q", "1", "-F", "message %t %q %p")
	n := s.node("mqtt", "User: files\nTopic: shop/new\n")
	long := strings.Repeat("x", 200) // its packet's length takes two bytes
	s.handle(n, "mqtt", "a\n#"+long, "text")
	s.wantTwice(`message shop/new 1 {"id":"`, `"uri":"/in/a%0A%23`+long+`"}`)
}

func TestSampleWithoutDefaultServer(t *testing.T) {
	_, stderr, code := runWakefs(t, "up", "--data", filepath.Join(t.TempDir(), "data"), "--sample", "mqtt")
	if code == 0 || !strings.Contains(stderr, "wakefs function install mqtt --set Server=") {
		t.Errorf("exit %d: %s", code, stderr)
	}
}
