package email

import (
	"bufio"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/mail"
	"net/textproto"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// deliver handles a file. The server refuses one command, if given. It returns the commands that
// came over TLS, and the message.
func deliver(t *testing.T, name, content, refused string) (commands, message string, err error) {
	Server, TLS, User = "smtp.example.com:587", "starttls", "files"
	From, To = "Files <files@example.com>", "a@example.com, b@example.com"
	w := waketest.New(t, map[string]string{In + "/" + name: content})
	w.Host.Secrets = map[string]string{Password: "a password"}
	w.Host.Accept = func(p *waketest.Peer) {
		r := textproto.NewReader(bufio.NewReader(p))
		fmt.Fprint(p, "220 ready\r\n")
		for line, err := r.ReadLine(); err == nil; line, err = r.ReadLine() {
			if p.TLS() {
				commands += line + "\n"
			}
			switch verb, _, _ := strings.Cut(line, " "); verb {
			case refused:
				fmt.Fprintf(p, "550 not %s\r\n", line)
			case "STARTTLS":
				fmt.Fprint(p, "220 go on\r\n")
			case "AUTH":
				fmt.Fprint(p, "235 welcome\r\n")
			case "DATA":
				fmt.Fprint(p, "354 go on\r\n")
				data, _ := r.ReadDotBytes()
				message = string(data)
				fmt.Fprint(p, "250 accepted\r\n")
			default:
				fmt.Fprint(p, "250 ok\r\n")
			}
		}
	}
	err = Handle(w.Context, w.Arrive(In+"/"+name))
	return commands, message, err
}

const login = "AGZpbGVzAGEgcGFzc3dvcmQ="

func TestSends(t *testing.T) {
	const name = "=?utf-8?q?x?= größer \"1\"\r\nBcc: c@example.com\r\n.\r\n.txt"
	content := strings.Repeat("\x00\r\n.\r\n", 100)
	commands, message, err := deliver(t, name, content, "")
	want := "EHLO example.com\nAUTH PLAIN " + login + "\nMAIL FROM:<files@example.com>\n" +
		"RCPT TO:<a@example.com>\nRCPT TO:<b@example.com>\nDATA\nQUIT\n"
	if err != nil || commands != want {
		t.Fatalf("%v\n%s", err, commands)
	}
	m, err := mail.ReadMessage(strings.NewReader(message))
	if err != nil {
		t.Fatal(err)
	}
	subject, _ := new(mime.WordDecoder).DecodeHeader(m.Header.Get("Subject"))
	_, attachment, _ := mime.ParseMediaType(m.Header.Get("Content-Disposition"))
	body, _ := io.ReadAll(base64.NewDecoder(base64.StdEncoding, m.Body))
	if subject != name || attachment["filename"] != name || m.Header.Get("Bcc") != "" || string(body) != content {
		t.Errorf("the message is\n%s", message)
	}
	if got := m.Header.Get("Message-ID"); got != "<"+waketest.Key+"@example.com>" {
		t.Errorf("the Message-ID is %s", got)
	}
}

func TestWaitsForBusyServer(t *testing.T) {
	Server, From, To = "smtp.example.com:587", "files@example.com", "a@example.com"
	for greeting, waits := range map[string]bool{"421 too busy": true, "554 go away": false} {
		w := waketest.New(t, map[string]string{In + "/a": ""})
		w.Host.Accept = func(p *waketest.Peer) { fmt.Fprintf(p, "%s\r\n", greeting) }
		if err := Handle(w.Context, w.Arrive(In+"/a")); errors.As(err, new(*wake.RetryError)) != waits {
			t.Errorf("%s: %#v", greeting, err)
		}
	}
}

func TestRefusals(t *testing.T) {
	for refused, wantPermanent := range map[string]bool{"STARTTLS": false, "AUTH": false, "RCPT": true} {
		_, message, err := deliver(t, "a.txt", "text", refused)
		var permanent *wake.PermanentError
		if err == nil || errors.As(err, &permanent) != wantPermanent || strings.Contains(err.Error(), login) || message != "" {
			t.Errorf("without %s: %v, and the message is %q", refused, err, message)
		}
	}
}
