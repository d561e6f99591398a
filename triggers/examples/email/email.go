// Sends each file that arrives as the attachment of an email, by SMTP with TLS.
//
// A call may run twice, and then sends the email again. Both have the same Message-ID, by which
// many mailboxes, but not all, drop the second. While the server is unreachable or defers the
// email, the event waits, for up to a day.
//
//	wakefs function allow email
//	wakefs secret add smtp-password
//
//wake:on ready ${In}/**
//wake:allow read ${In}
//wake:allow tcp ${Server}
//wake:secret ${Password}
//wake:budget wall=5m
package email

import (
	"bufio"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/mail"
	"net/textproto"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

// Where the files arrive.
//
//wake:param folder
var In = "/email"

// The SMTP server, as HOST:PORT.
//
//wake:param host
var Server string

// How TLS begins: by the STARTTLS command, as on port 587, or at once, as on port 465.
//
//wake:param oneof=starttls,implicit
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
	err := mailFile(c, e)
	var reply *textproto.Error
	if errors.As(err, &reply) && reply.Code/100 == 4 && c.Now().Sub(e.Time) < 24*time.Hour {
		return wake.RetryAfter(time.Minute, err) // the server is busy, or greylists
	}
	return err
}

func mailFile(c *wake.Context, e wake.Event) error {
	from, err := mail.ParseAddress(From)
	if err != nil {
		return fmt.Errorf("the parameter From: %w", err)
	}
	to, err := mail.ParseAddressList(To)
	if err != nil {
		return fmt.Errorf("the parameter To: %w", err)
	}
	file, err := c.Open(e.Path)
	if err != nil {
		return err
	}
	defer file.Close()
	conn, err := c.Dial(Server)
	if err != nil {
		return err
	}
	defer conn.Close()
	smtp, err := begin(conn)
	if err != nil {
		return err
	}
	if err := logIn(c, smtp); err != nil {
		return err
	}
	err = send(smtp, from, to, func(w io.Writer) error {
		writeHeader(w, from, to, c.Key(), e)
		return writeBase64(w, file)
	})
	var reply *textproto.Error
	if errors.As(err, &reply) && reply.Code >= 500 {
		return wake.Permanent(err)
	}
	return err
}

// ask sends a command, and returns an error unless the code of the reply starts with want.
func ask(smtp *textproto.Conn, want int, command string) error {
	if err := smtp.PrintfLine("%s", command); err != nil {
		return err
	}
	_, _, err := smtp.ReadResponse(want)
	return err
}

// begin greets the server and starts TLS. It never goes on without.
func begin(conn *wake.Conn) (*textproto.Conn, error) {
	if TLS == "implicit" {
		if err := conn.StartTLS(); err != nil {
			return nil, err
		}
	}
	smtp := textproto.NewConn(conn)
	if _, _, err := smtp.ReadResponse(220); err != nil {
		return nil, fmt.Errorf("the greeting of %s: %w", Server, err)
	}
	if TLS == "starttls" {
		if err := ask(smtp, 250, "EHLO localhost"); err != nil {
			return nil, err
		}
		if err := ask(smtp, 220, "STARTTLS"); err != nil {
			return nil, fmt.Errorf("%s does not start TLS: %w", Server, err)
		}
		if err := conn.StartTLS(); err != nil {
			return nil, err
		}
		smtp = textproto.NewConn(conn) // what the old one has buffered was not encrypted
	}
	return smtp, ask(smtp, 250, "EHLO localhost")
}

func logIn(c *wake.Context, smtp *textproto.Conn) error {
	if User == "" {
		return nil
	}
	password, err := c.Secret(Password)
	if err != nil {
		return err
	}
	err = ask(smtp, 235, "AUTH PLAIN "+base64.StdEncoding.EncodeToString([]byte("\x00"+User+"\x00"+password)))
	var reply *textproto.Error
	if errors.As(err, &reply) { // its text may repeat the command, and base64 is not redacted
		return &textproto.Error{Code: reply.Code, Msg: Server + " refuses the login of " + User}
	}
	return err
}

// send sends the message that write produces.
func send(smtp *textproto.Conn, from *mail.Address, to []*mail.Address, write func(io.Writer) error) error {
	bare := func(a *mail.Address) string { return (&mail.Address{Address: a.Address}).String() }
	if err := ask(smtp, 250, "MAIL FROM:"+bare(from)); err != nil {
		return fmt.Errorf("the sender %s: %w", from.Address, err)
	}
	for _, recipient := range to {
		if err := ask(smtp, 25, "RCPT TO:"+bare(recipient)); err != nil {
			return fmt.Errorf("the recipient %s: %w", recipient.Address, err)
		}
	}
	if err := ask(smtp, 354, "DATA"); err != nil {
		return err
	}
	// No line starts with a dot. Without the last one, the server discards a message that broke off.
	if err := write(smtp.W); err != nil {
		return err
	}
	if err := ask(smtp, 250, "."); err != nil {
		return err
	}
	_ = ask(smtp, 221, "QUIT") // the message is accepted, so a failure must not repeat it
	return nil
}

// writeHeader always encodes the file's name, so that none can add a line or pass for an encoding.
func writeHeader(w io.Writer, from *mail.Address, to []*mail.Address, key string, e wake.Event) {
	name := strings.ToValidUTF8(e.Name, "\uFFFD")
	var recipients, subject []string
	for _, recipient := range to {
		recipients = append(recipients, recipient.String())
	}
	for part := range slices.Chunk([]rune(name), 9) { // a line has at most 76 characters
		subject = append(subject, "=?utf-8?b?"+base64.StdEncoding.EncodeToString([]byte(string(part)))+"?=")
	}
	for _, line := range []string{
		"From: " + from.String(),
		"To: " + strings.Join(recipients, ",\r\n "),
		"Subject: " + strings.Join(subject, "\r\n "),
		"Date: " + e.Time.Format(time.RFC1123Z),
		"Message-ID: <" + key + from.Address[strings.LastIndexByte(from.Address, '@'):] + ">",
		"MIME-Version: 1.0",
		"Content-Type: " + cmp.Or(mime.TypeByExtension(path.Ext(name)), "application/octet-stream"),
		"Content-Disposition: attachment; filename*=utf-8''" + strings.ReplaceAll(url.QueryEscape(name), "+", "%20"),
		"Content-Transfer-Encoding: base64",
		"",
	} {
		fmt.Fprint(w, line, "\r\n") // a later write reports a failure
	}
}

// writeBase64 encodes a file in lines of 76 characters.
func writeBase64(w io.Writer, file io.Reader) error {
	r, line := bufio.NewReader(file), make([]byte, 57)
	for {
		n, err := io.ReadFull(r, line)
		if err == io.EOF {
			return nil
		}
		if err != nil && err != io.ErrUnexpectedEOF {
			return err
		}
		if _, err := io.WriteString(w, base64.StdEncoding.EncodeToString(line[:n])+"\r\n"); err != nil {
			return err
		}
	}
}
