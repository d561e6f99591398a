package wakemail

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/mail"
	"net/textproto"
	"regexp"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

// A session is a connection to a server (RFC 5321).
type session struct {
	Server
	text       *textproto.Conn
	mechanisms []string // of AUTH, as the server offers them
	takesUTF8  bool     // it offers SMTPUTF8 (RFC 6531)
}

// submit sends a message. With waitForAll it sends nothing while a recipient is deferred.
func (s Server) submit(c *wake.Context, m *message, waitForAll bool) error {
	conn, err := c.Dial(s.Address)
	if err != nil {
		return err
	}
	defer conn.Close()

	smtp := &session{Server: s}
	if err := smtp.begin(conn, m.domain()); err != nil {
		return err
	}
	if err := smtp.logIn(c); err != nil {
		return err
	}

	if err := smtp.setSender(m); err != nil {
		return err
	}
	leftOut, err := smtp.addRecipients(m.to, waitForAll)
	if err != nil {
		return err
	}
	if err := smtp.data(m); err != nil {
		return err
	}

	_ = smtp.command(221, "QUIT") // the mail is accepted, so a failure must not repeat it
	if len(leftOut) > 0 {
		return fmt.Errorf("%w; %w", errors.Join(leftOut...), ErrPartial)
	}
	return nil
}

func bare(a *mail.Address) string { return (&mail.Address{Address: a.Address}).String() }

// command returns an error unless the code of the reply starts with want.
func (s *session) command(want int, line string) error {
	if err := s.text.PrintfLine("%s", line); err != nil {
		return err
	}
	_, _, err := s.text.ReadResponse(want)
	return err
}

// begin greets the server, and starts TLS. It goes on without TLS only if that is the setting.
func (s *session) begin(conn *wake.Conn, domain string) error {
	if s.TLS == "implicit" {
		if err := conn.StartTLS(); err != nil {
			return err
		}
	}

	s.text = textproto.NewConn(conn)
	if _, _, err := s.text.ReadResponse(220); err != nil {
		return fmt.Errorf("the greeting of %s: %w", s.Address, err)
	}
	if err := s.hello(domain); err != nil {
		return err
	}
	if s.TLS == "implicit" || s.TLS == "none" {
		return nil
	}

	if err := s.command(220, "STARTTLS"); err != nil {
		// Not %w: a server without TLS may reply 454, which no wait cures.
		return fmt.Errorf("%s does not start TLS; for a local relay, set TLS=none: %v", s.Address, err)
	}
	if err := conn.StartTLS(); err != nil {
		return err
	}
	s.text = textproto.NewConn(conn) // what the old one has buffered was not encrypted
	return s.hello(domain)
}

// hello gives the sender's domain as the client's name. A function does not know its node's name,
// and Google's relay refuses "localhost".
func (s *session) hello(domain string) error {
	if err := s.text.PrintfLine("EHLO %s", domain); err != nil {
		return err
	}
	_, extensions, err := s.text.ReadResponse(250)
	if err != nil {
		return fmt.Errorf("the reply of %s to EHLO %s: %w", s.Address, domain, err)
	}

	s.mechanisms = nil
	s.takesUTF8 = slices.Contains(strings.Fields(strings.ToUpper(extensions)), "SMTPUTF8")
	for line := range strings.Lines(strings.ToUpper(extensions)) {
		if list, ok := strings.CutPrefix(line, "AUTH "); ok {
			s.mechanisms = strings.Fields(list)
		}
	}
	return nil
}

func (s *session) logIn(c *wake.Context) error {
	if s.User == "" {
		return nil
	}
	password, err := c.Secret(s.Secret)
	if err != nil {
		return err
	}

	err = s.authenticate(password)
	if reply, ok := errors.AsType[*textproto.Error](err); ok {
		return s.refusal(reply)
	}
	return err
}

// enhancedCode matches the status code of RFC 3463 at the start of a reply.
const enhancedCode = `^[45]\.\d{1,3}\.\d{1,3}\b`

// refusal explains a refused login by its codes. Its text may repeat the password, in base64.
func (s *session) refusal(reply *textproto.Error) error {
	status := regexp.MustCompile(enhancedCode).FindString(reply.Msg)
	advice := "check the user and the secret " + s.Secret
	switch status {
	case "5.7.9":
		advice = "it does not take the account's own password: put an app password into the secret " + s.Secret
	case "5.7.30":
		advice = "it takes no passwords for SMTP: send through a relay"
	case "5.7.139": // Microsoft 365 gives it for a wrong password too
		advice += "; if they are right, passwords for SMTP are turned off: have them turned on, or send through a relay"
	}

	codes := strings.TrimSpace(fmt.Sprint(reply.Code, " ", status))
	return fmt.Errorf("%s %w of %s, with code %s; %s", s.Address, errLogin, s.User, codes, advice)
}

// authenticate uses PLAIN (RFC 4616), or LOGIN for a server that lacks it, as Exchange does.
func (s *session) authenticate(password string) error {
	encode := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	if len(s.mechanisms) == 0 || slices.Contains(s.mechanisms, "PLAIN") {
		return s.command(235, "AUTH PLAIN "+encode("\x00"+s.User+"\x00"+password))
	}
	if !slices.Contains(s.mechanisms, "LOGIN") {
		return wake.Permanent(fmt.Errorf("%s offers a login only by %s; enable PLAIN or LOGIN there, or use a relay",
			s.Address, strings.Join(s.mechanisms, ", ")))
	}

	for _, line := range []string{"AUTH LOGIN", encode(s.User)} {
		if err := s.command(334, line); err != nil {
			return err
		}
	}
	return s.command(235, encode(password))
}

func (s *session) setSender(m *message) error {
	line := "MAIL FROM:" + bare(m.from)
	if m.needsUTF8() {
		if !s.takesUTF8 {
			return wake.Permanent(fmt.Errorf("%s does not offer SMTPUTF8; use addresses with only ASCII before the @, "+
				"or another server", s.Address))
		}
		line += " SMTPUTF8"
	}

	if err := s.command(250, line); err != nil {
		return fmt.Errorf("the sender %s: %w", m.from.Address, err)
	}
	return nil
}

// addRecipients returns an error for each recipient that is left out. It fails if none remains.
func (s *session) addRecipients(to []*mail.Address, waitForAll bool) (leftOut []error, _ error) {
	var deferred error
	for _, recipient := range to {
		err := s.command(25, "RCPT TO:"+bare(recipient))
		if err == nil {
			continue
		}

		err = fmt.Errorf("the recipient %s: %w", recipient.Address, err)
		code := replyCode(err)
		if code == 0 || code == 421 { // the connection has ended
			return nil, err
		}
		if code/100 == 4 {
			deferred = err
		}
		leftOut = append(leftOut, err)
	}

	noneRemains := len(leftOut) == len(to)
	switch {
	case deferred != nil && (waitForAll || noneRemains):
		return nil, deferred
	case noneRemains:
		return nil, errors.Join(leftOut...)
	}
	return leftOut, nil
}

func (s *session) data(m *message) error {
	if err := s.command(354, "DATA"); err != nil {
		return err
	}

	w := s.text.DotWriter()
	if err := m.write(w); err != nil {
		return err // without the final dot, the server discards the message
	}
	if err := w.Close(); err != nil {
		return err
	}

	_, _, err := s.text.ReadResponse(250)
	return err
}
