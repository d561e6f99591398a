package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// alertServer prints the lines of each mail, as Python's parser decodes them. Like Exchange it has
// no AUTH PLAIN, like Google's relay it refuses the name localhost, and one mailbox is closed.
const alertServer = `
import email, email.policy, signal, ssl, sys
from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult

port, cert, key, password = sys.argv[1:]

class Handler:
    async def handle_RCPT(self, server, session, envelope, address, options):
        if session.host_name == "localhost":
            return "421 try again later"
        if address.startswith("closed@"):
            return "550 no such mailbox"
        envelope.rcpt_tos.append(address)
        return "250 ok"

    async def handle_DATA(self, server, session, envelope):
        m = email.message_from_bytes(envelope.content, policy=email.policy.default)
        print("mail", m["Message-ID"], m["Subject"], "\n" + m.get_content().replace("\r\n", "\n"))
        return "250 accepted"

def check(server, session, envelope, mechanism, given):
    return AuthResult(success=given == (b"files", password.encode()), handled=False)

tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
tls.load_cert_chain(cert, key)
Controller(Handler(), hostname="127.0.0.1", port=int(port), server_hostname="localhost", ready_timeout=180,
           tls_context=tls, require_starttls=True, auth_required=True, authenticator=check,
           auth_exclude_mechanism=["PLAIN"]).start()
print("listening")
signal.pause()
`

// alerts are the servers to which the sample alert reports.
type alerts struct {
	mail  *server
	url   string
	posts logBuffer
	pings atomic.Int64
}

func newAlerts(t *testing.T) *alerts {
	a := new(alerts)
	a.mail, _ = newServer(t, "/usr/lib/python3/dist-packages/aiosmtpd")
	web := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/ping" {
			a.pings.Add(1)
		}
		_, _ = io.Copy(&a.posts, r.Body) // the test misses what is cut off
	}))
	t.Cleanup(web.Close)
	a.url = web.URL
	return a
}

func (a *alerts) flags() []string {
	return []string{"--allow-tcp", "localhost:" + a.mail.port, "--allow-http", a.url}
}

func (a *alerts) startMail() {
	s := a.mail
	s.start("listening", "/usr/bin/python3", "-uc", alertServer, s.port, s.cert, s.key, serverPassword)
}

func (a *alerts) install(n *testNode) {
	add := wakefsCommand(n.t.Context(), "secret", "add", "smtp", "--data", n.data)
	add.Stdin = strings.NewReader(serverPassword)
	if out, err := add.CombinedOutput(); err != nil {
		n.t.Fatalf("%v\n%s", err, out)
	}

	args := []string{"function", "install", "alert", "--yes"}
	for _, value := range []string{
		"Server=localhost:" + a.mail.port, "To=closed@example.com,admin@example.com", "User=files", "Password=smtp",
		"Webhook=" + a.url + "/hook", "Ping=" + a.url + "/ping", "When=1s", "Lasts=1s", "Quiet=1s",
	} {
		args = append(args, "--set", value)
	}
	n.ok(args...)
}

// posted waits until the webhook has got a text.
func (a *alerts) posted(text string) {
	a.mail.t.Helper()
	testkit.Eventually(a.mail.t, "the webhook has "+text, func() error {
		if !strings.Contains(a.posts.String(), text) {
			return errors.New(a.posts.String())
		}
		return nil
	})
}

// reported waits until a text has come in both ways.
func (a *alerts) reported(text string) {
	a.mail.t.Helper()
	a.posted(text)
	a.mail.await(text, 1)
}

// awaitPings waits for some more checks that have found no news.
func (a *alerts) awaitPings() {
	want := a.pings.Load() + 3
	testkit.Eventually(a.mail.t, "pings arrive", func() error {
		if a.pings.Load() < want {
			return errors.New(a.posts.String())
		}
		return nil
	})
}

func TestAlertsOfOneNode(t *testing.T) {
	testkit.NeedRoot(t)
	a := newAlerts(t)
	n := newNode(t, a.flags()...)
	n.giveSmallDisks(3, 64)
	n.start()
	n.awaitHealthy()
	if out := n.ok("status", "--check"); out != "" {
		t.Errorf("with nothing wrong, it prints %q", out)
	}

	// The mail server is away at first. The webhook says so, and the pings pause.
	a.install(n)
	a.posted("wakefs: alerts are on")
	a.posted("function alert waits for a server")
	n.deploy("invoices", handler("//wake:on arrive /in/*\n//wake:attempts 1", `return c.Remove("/missing")`))
	n.write("in/a", "")
	const dead = "function invoices has given up on 1 event"
	a.posted(dead)
	if a.pings.Load() > 0 {
		t.Error("it pings while mail waits")
	}
	a.startMail()
	a.reported("wakefs: alerts are on")
	a.reported(dead)

	n.says(exitOK, []string{"status"}, "healthy\n", "warning: "+dead)
	n.says(exitAttention, []string{"status", "--check"}, dead, "wakefs function files invoices")
	a.awaitPings()
	if times := strings.Count(a.posts.String(), dead+"\n"); times != 1 {
		t.Errorf("it was reported %d times:\n%s", times, &a.posts)
	}
	n.write("in/another", "")
	const grown = "function invoices has given up on 2 events"
	a.reported("update: " + grown)
	n.ok("function", "drop", "invoices")
	a.reported("resolved: " + grown)

	n.write("small/a", "")
	n.ok("quota", "add", n.path("small"), "--files", "1")
	a.reported(`the quota of "/small" is running out`)

	disk := n.flag("--disk")
	if err := unix.Mount("tmpfs", disk, "tmpfs", unix.MS_RDONLY, ""); err != nil {
		t.Fatal(err)
	}
	putBack := func() { _ = unix.Unmount(disk, unix.MNT_DETACH) }
	t.Cleanup(putBack)
	a.reported("put an empty disk in its place")
	putBack()
	a.reported("resolved: disk 1 of")

	n.fillUp()
	a.reported("space is running out")

	// Messages get through on full disks, too.
	n.write("in/b", "")
	a.mail.await(dead+"\nWhat to do", 2)
}

// fillUp writes files until the disks are full.
func (n *testNode) fillUp() {
	noise := make([]byte, 1<<20)
	rand.NewChaCha8([32]byte{}).Read(noise)
	for i, size := 0, 4; size > 0; i++ {
		err := os.WriteFile(n.path(fmt.Sprint("fill", i)), bytes.Repeat(noise, size), 0o644)
		if errors.Is(err, syscall.ENOSPC) {
			size /= 4
		} else if err != nil {
			n.t.Fatal(err)
		}
	}
}

func TestAlertOutlastsLeader(t *testing.T) {
	testkit.NeedRoot(t)
	a := newAlerts(t)
	a.startMail()
	all := threeNodes(t, testkit.Addr(t), a.flags()...)
	a.install(all[0])
	a.reported("wakefs: alerts are on")

	leader := all[0].leader(all[:]...)
	leader.kill()
	unreachable := "(" + leader.listen() + ") is unreachable"
	a.reported(unreachable)
	survivor := without(all[:], leader)[0]
	survivor.eventually("the check fails", func() error {
		if stdout, stderr, code := survivor.run("status", "--check"); code != exitAttention {
			return fmt.Errorf("exit %d: %s%s", code, stdout, stderr)
		}
		return nil
	})

	leader.flags = append(leader.flags, "--allow-run", "absent")
	leader.start()
	a.reported(unreachable + "\nIt lasted from")

	// Only that node can know that it lacks the program.
	lacks := "(" + leader.listen() + "): it is not installed"
	a.reported(lacks)
	survivor.eventually("another node says so", func() error {
		if stdout, stderr, _ := survivor.run("status", "--check"); !strings.Contains(stdout, lacks) {
			return errors.New(stdout + stderr)
		}
		return nil
	})
	a.awaitPings()
}

func TestOnlyRootReadsProblems(t *testing.T) {
	testkit.NeedRoot(t)
	n := startNode(t)
	const body = "_, err := c.Attention()\nreturn err"
	n.deploy("undeclared", handler("//wake:on arrive /in/*\n//wake:attempts 1", body))
	n.deploy("users", handler("//wake:on arrive /in/*\n//wake:attempts 1\n//wake:allow status", body))
	if err := os.Chown(n.path("triggers/users.go"), 1001, 1001); err != nil {
		t.Fatal(err)
	}
	n.eventually("the function is the user's", func() error {
		if owner := n.triggers()["users"].Owner; owner != 1001 {
			return fmt.Errorf("it runs as %d", owner)
		}
		return nil
	})

	n.write("in/a", "")
	n.eventually("both are refused", func() error {
		out := n.ok("function", "dead")
		if !strings.Contains(out, "add //wake:allow status") || !strings.Contains(out, "give its script to root") {
			return errors.New(out)
		}
		return nil
	})
}
