package wakemail

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/textproto"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"golang.org/x/net/idna"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

type replies map[string]string // by the client's line

// send sends a mail to a server that accepts all but the lines in special.
func send(t *testing.T, m Mail, special replies) (received string, err error) {
	usual := replies{"STARTTLS": "220 go on", plain: "235 ok", "DATA": "354 go on", "QUIT": "221 bye"}
	w := waketest.New(t, nil)
	w.Host.Secrets = map[string]string{"smtp": "secret"}
	w.Host.Accept = func(p *waketest.Peer) {
		r := textproto.NewReader(bufio.NewReader(p))
		fmt.Fprint(p, "220 ready\r\n")
		for line, err := r.ReadLine(); err == nil; line, err = r.ReadLine() {
			fmt.Fprint(p, cmp.Or(special[line], usual[line], "250 ok"), "\r\n")
			if line != "DATA" {
				continue
			}
			if data, err := r.ReadDotBytes(); err == nil {
				received = string(data)
				fmt.Fprint(p, "250 ok\r\n")
			}
		}
	}

	err = Server{Address: "smtp.example.com:587", User: "ada", Secret: "smtp"}.Send(w.Context, m)
	return received, err
}

const plain = "AUTH PLAIN AGFkYQBzZWNyZXQ="

func outcome(err error) string {
	var retry *wake.RetryError
	switch {
	case errors.As(err, &retry):
		return fmt.Sprint("again in ", retry.After)
	case errors.Is(err, ErrPartial):
		return "partial"
	case errors.As(err, new(*wake.PermanentError)):
		return "permanent"
	case err != nil:
		return "failed"
	}
	return "sent"
}

func TestReplies(t *testing.T) {
	const hello, a, b = "EHLO example.com", "RCPT TO:<a@example.com>", "RCPT TO:<b@example.com>"
	for _, c := range []struct {
		name    string
		replies replies
		age     time.Duration
		want    string
	}{
		{"only LOGIN", replies{
			hello: "250-hello\r\n250 AUTH LOGIN XOAUTH2", plain: "504 no",
			"AUTH LOGIN": "334 VXNlcm5hbWU6", "YWRh": "334 UGFzc3dvcmQ6", "c2VjcmV0": "235 ok",
		}, 0, "sent"},
		{"no password is taken", replies{hello: "250-hello\r\n250 AUTH XOAUTH2"}, 0, "permanent"},
		{"a wrong password", replies{plain: "535 no"}, 0, "again in 1m0s"},
		{"the same for hours", replies{plain: "535 no"}, 5 * time.Hour, "again in 30m0s"},
		{"the same for a day", replies{plain: "535 no"}, 25 * time.Hour, "permanent"},
		{"a closed mailbox", replies{a: "550 no"}, 0, "partial"},
		{"only closed mailboxes", replies{a: "550 no", b: "550 no"}, 0, "permanent"},
		{"greylisting", replies{b: "450 later"}, 0, "again in 1m0s"},
		{"a mailbox that stays full", replies{b: "452 full"}, time.Hour, "partial"},
		{"a closed and a full one", replies{a: "550 no", b: "452 full"}, time.Hour, "again in 1m0s"},
		{"a shutdown", replies{b: "421 bye"}, time.Hour, "again in 1m0s"},
		{"busy for a day", replies{hello: "421 busy"}, 25 * time.Hour, "failed"},
		{"a failed QUIT", replies{"QUIT": "421 bye"}, 0, "sent"},
	} {
		got, err := send(t, Mail{To: "a@example.com, b@example.com", Date: waketest.Time.Add(-c.age)}, c.replies)
		arrives := c.want == "sent" || c.want == "partial"
		if outcome(err) != c.want || (got != "") != arrives {
			t.Errorf("%s: %s (%v), want %s; the server has %q", c.name, outcome(err), err, c.want, got)
		}
	}
}

func TestFaultyMailIsNotSent(t *testing.T) {
	const to = "a@example.com"
	broken := io.MultiReader(strings.NewReader(strings.Repeat("x", 1<<17)), iotest.ErrReader(io.ErrUnexpectedEOF))
	for name, m := range map[string]Mail{
		"an empty group":       {To: "staff:;", Date: waketest.Time},
		"no date":              {To: to},
		"a text and a file":    {To: to, Date: waketest.Time, Text: "x", File: strings.NewReader("")},
		"a file that is short": {To: to, Date: waketest.Time, File: broken},
	} {
		if got, err := send(t, m, nil); err == nil || got != "" {
			t.Errorf("%s: %v; the server has %.200q", name, err, got)
		}
	}
}

func TestRefusedLoginIsExplained(t *testing.T) {
	for reply, want := range map[string]string{
		"535 " + plain:         "code 535; check the user",
		"534 5.7.9 " + plain:   "code 534 5.7.9; it does not take the account's own password",
		"550 5.7.30 " + plain:  "code 550 5.7.30; it takes no passwords",
		"535 5.7.139 " + plain: "passwords for SMTP are turned off",
	} {
		_, err := send(t, Mail{To: "a@example.com", Date: waketest.Time}, replies{plain: reply})
		if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, plain) {
			t.Errorf("%s: %v", reply, err)
		}
	}
}

func TestAddressesBeyondASCII(t *testing.T) {
	strict := replies{"EHLO müller.example": "501 no", "MAIL FROM:<jörg@xn--mller-kva.example>": "553 no"}
	check := func(to, want string) {
		t.Helper()
		got, err := send(t, Mail{To: to, Date: waketest.Time}, strict)
		if text := fmt.Sprint(outcome(err), " ", err, got); !strings.Contains(text, want) {
			t.Errorf("to %s: %s", to, text)
		}
	}

	check("ada@müller.example", "To: <ada@xn--mller-kva.example>")
	check("jörg@müller.example", "permanent smtp.example.com:587 does not offer SMTPUTF8")
	strict["EHLO xn--mller-kva.example"] = "250-hello\r\n250 SMTPUTF8"
	check("jörg@müller.example", "To: <jörg@xn--mller-kva.example>")
}

func TestASCIIDomain(t *testing.T) {
	for _, domain := range []string{
		"example.com", "MÜLLER.example", "größenänderung.example", "пример.испытание", "例え.テスト", "東京2027年.example",
	} {
		want, err := idna.Lookup.ToASCII(domain)
		if got := withASCIIDomain("ä@" + domain); err != nil || got != "ä@"+want {
			t.Errorf("%s: got %s, want %s (%v)", domain, got, want, err)
		}
	}
}
