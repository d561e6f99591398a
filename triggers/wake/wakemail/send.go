// Package wakemail sends mail from a function, by SMTP. Scripts and compiled functions can import
// it. The function needs //wake:allow tcp for the server, and //wake:secret for a password.
//
//	server := wakemail.Server{Address: "smtp.example.com:587", User: "ada", Secret: "smtp"}
//	return server.Send(c, wakemail.Mail{To: "ada@example.com", Subject: e.Name, Date: e.Time})
//
// It is built on net/textproto. An SMTP library would start TLS by itself, whereas a function
// leaves that to its node, which has the machine's certificate authorities. It is not a part of
// package wake, so that other compiled functions need not link package net.
package wakemail

import (
	"errors"
	"fmt"
	"net/textproto"
	"slices"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

// A Server is an SMTP server that accepts mail for delivery.
type Server struct {
	Address string // HOST:PORT
	TLS     string // "starttls", which is the default, "implicit" or "none"
	User    string // empty for no login
	Secret  string // the name of the secret that holds the user's password
}

// ErrPartial means that a mail was sent, but not to all of its recipients.
var ErrPartial = errors.New("the mail was sent only to the other recipients")

var errLogin = errors.New("refuses the login")

const (
	maxWait       = 24 * time.Hour
	recipientWait = 10 * time.Minute // outlasts the usual greylisting
	maxLoginPause = 30 * time.Minute
)

// Send hands a mail to the server. Its Message-ID is made of [wake.Context.Key], so a call should
// send only one mail to a recipient.
//
// A handler can return the error as it is. It is a [wake.RetryAfter] if the server defers the mail
// or refuses the login, until a day after m.Date. It is [wake.Permanent] if the server refuses the
// mail. If the server refuses some recipients, or defers them until ten minutes after m.Date, the
// others get the mail, and the error is permanent and matches ErrPartial.
func (s Server) Send(c *wake.Context, m Mail) error {
	if err := s.check(); err != nil {
		return wake.Permanent(err)
	}
	msg, err := newMessage(m, c.Key())
	if err != nil {
		return wake.Permanent(err)
	}

	age := c.Now().Sub(m.Date)
	err = s.submit(c, msg, age < recipientWait)
	switch {
	case errors.Is(err, errLogin) && age < maxWait: // servers lock an account after many failures
		return wake.RetryAfter(min(max(age, time.Minute), maxLoginPause), err)
	case errors.Is(err, errLogin), errors.Is(err, ErrPartial), replyCode(err)/100 == 5:
		return wake.Permanent(err)
	case replyCode(err)/100 == 4 && age < maxWait:
		return wake.RetryAfter(time.Minute, err)
	}
	return err
}

func (s Server) check() error {
	switch {
	case s.Address == "":
		return errors.New("mail needs a server, as HOST:PORT")
	case !slices.Contains([]string{"", "starttls", "implicit", "none"}, s.TLS):
		return fmt.Errorf("TLS is %q; set it to starttls, implicit or none", s.TLS)
	case s.User != "" && (s.TLS == "none" || s.Secret == ""):
		return errors.New("a login needs TLS, and the name of the secret that holds the password")
	}
	return nil
}

// replyCode returns the code of the server's reply that has caused an error, or 0.
func replyCode(err error) int {
	if reply, ok := errors.AsType[*textproto.Error](err); ok {
		return reply.Code
	}
	return 0
}
