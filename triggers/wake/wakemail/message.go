package wakemail

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/quotedprintable"
	"net/mail"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"
)

// A Mail is a text, or else a file.
type Mail struct {
	From    string // the default is the first recipient
	To      string // addresses, separated by commas
	Subject string
	Date    time.Time // required: the time of the event, which is the same in every attempt

	Text string

	File     io.Reader
	FileName string
}

// A message is a Mail that has been checked.
type message struct {
	Mail
	from *mail.Address
	to   []*mail.Address
	key  string
}

func newMessage(m Mail, key string) (*message, error) {
	if m.Date.IsZero() {
		return nil, errors.New("the mail has no Date; give it the time of the event")
	}
	if m.File != nil && m.Text != "" {
		return nil, errors.New("the mail has both a Text and a File; leave one out")
	}

	to, err := mail.ParseAddressList(m.To)
	if err != nil {
		return nil, fmt.Errorf("the recipients in To: %w", err)
	}
	if len(to) == 0 {
		return nil, errors.New("the mail has no recipient; put an address into To")
	}

	from := to[0]
	if m.From != "" {
		if from, err = mail.ParseAddress(m.From); err != nil {
			return nil, fmt.Errorf("the sender in From: %w", err)
		}
	}

	for _, a := range append([]*mail.Address{from}, to...) {
		a.Address = withASCIIDomain(a.Address)
	}
	return &message{Mail: m, from: from, to: to, key: key}, nil
}

// needsUTF8 reports whether an address has other characters than ASCII before its @.
func (m *message) needsUTF8() bool {
	return !isASCII(m.from.Address) || slices.ContainsFunc(m.to, func(a *mail.Address) bool { return !isASCII(a.Address) })
}

// domain returns the domain of the sender.
func (m *message) domain() string {
	return m.from.Address[strings.LastIndexByte(m.from.Address, '@')+1:]
}

func (m *message) write(w io.Writer) error {
	if _, err := io.WriteString(w, strings.Join(m.header(), "\r\n")+"\r\n\r\n"); err != nil {
		return err
	}
	if m.File != nil {
		return writeBase64(w, m.File)
	}

	body := quotedprintable.NewWriter(w)
	if _, err := io.WriteString(body, m.Text); err != nil {
		return err
	}
	return body.Close()
}

func (m *message) header() []string {
	var recipients []string
	for _, recipient := range m.to {
		recipients = append(recipients, recipient.String())
	}

	lines := []string{
		"From: " + m.from.String(),
		"To: " + strings.Join(recipients, ",\r\n "),
		"Subject: " + encodeSubject(m.Subject),
		"Date: " + m.Date.Format(time.RFC1123Z),
		"Message-ID: <" + m.key + "@" + m.domain() + ">",
		"MIME-Version: 1.0",
	}
	if m.File == nil {
		return append(lines,
			"Auto-Submitted: auto-generated", // not for files: mailboxes that import them may drop such mail
			"Content-Type: text/plain; charset=utf-8",
			"Content-Transfer-Encoding: quoted-printable")
	}

	name := strings.ToValidUTF8(m.FileName, "\uFFFD")
	return append(lines,
		"Content-Type: "+attachmentType(mime.TypeByExtension(path.Ext(name))),
		"Content-Disposition: attachment; filename*=utf-8''"+strings.ReplaceAll(url.QueryEscape(name), "+", "%20"),
		"Content-Transfer-Encoding: base64")
}

// maxPlainSubject keeps a line below the 998 characters of RFC 5322.
const maxPlainSubject = 900

// encodeSubject encodes a subject that could add a line or pass for an encoding (RFC 2047).
func encodeSubject(subject string) string {
	isPrintable := !strings.ContainsFunc(subject, func(r rune) bool { return r < ' ' || r > '~' })
	if isPrintable && !strings.Contains(subject, "=?") && len(subject) <= maxPlainSubject {
		return subject
	}

	var words []string
	for part := range slices.Chunk([]rune(subject), 9) { // such a line has at most 76 characters
		words = append(words, "=?utf-8?b?"+base64.StdEncoding.EncodeToString([]byte(string(part)))+"?=")
	}
	return strings.Join(words, "\r\n ")
}

// attachmentType replaces the media types for which RFC 2046 forbids base64.
func attachmentType(media string) string {
	if media == "" || strings.HasPrefix(media, "message/") || strings.HasPrefix(media, "multipart/") {
		return "application/octet-stream"
	}
	return media
}

// writeBase64 encodes a file in lines of 76 characters.
func writeBase64(w io.Writer, file io.Reader) error {
	const perLine = 57

	for {
		// io.ReadFull would hide a reader's ErrUnexpectedEOF.
		block, err := io.ReadAll(io.LimitReader(file, 1024*perLine))
		if err != nil || len(block) == 0 {
			return err
		}
		for line := range slices.Chunk(block, perLine) {
			if _, err := io.WriteString(w, base64.StdEncoding.EncodeToString(line)+"\r\n"); err != nil {
				return err
			}
		}
	}
}
