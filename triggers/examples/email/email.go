// Sends each file that arrives as the attachment of an email, by SMTP with TLS. A file that is
// only renamed, or restored from the trash, is not sent again.
//
// A call may run twice, and then sends the email again. Both have the same Message-ID, by which
// many mailboxes, but not all, drop the second. While the server is unreachable, defers the email
// or refuses the login, the event waits, for up to a day. Files are sent in turn, so that a wrong
// password is not tried for each of them. If the server refuses one recipient, the others get the
// email, and the event becomes a dead letter.
//
//	wakefs function allow email
//	wakefs secret add smtp-password
//
//wake:on ready ${In}/**
//wake:ignore handled
//wake:order trigger
//wake:allow read ${In}
//wake:allow tcp ${Server}
//wake:secret ${Password}
//wake:budget cpu=2m wall=5m
package email

import (
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/wakemail"
)

// Where the files arrive.
//
//wake:param folder
var In = "/email"

// The SMTP server, as HOST:PORT.
//
//wake:param host
var Server string

// TLS: starttls as on port 587, implicit as on port 465, or none for a local relay.
//
//wake:param oneof=starttls,implicit,none
var TLS = "starttls"

// The sender's address.
//
//wake:param
var From string

// The recipients' addresses, separated by commas.
//
//wake:param
var To string

// The user to log in as. If it is empty, the function does not log in.
//
//wake:param
var User = ""

// The secret that holds the user's password.
//
//wake:param secret
var Password = "smtp-password"

// Handle sends one file.
func Handle(c *wake.Context, e wake.Event) error {
	file, err := c.Open(e.Path)
	if err != nil {
		return err
	}
	defer file.Close()

	server := wakemail.Server{Address: Server, TLS: TLS, User: User, Secret: Password}
	return server.Send(c, wakemail.Mail{From: From, To: To, Subject: e.Name, Date: e.Time, File: file, FileName: e.Name})
}
