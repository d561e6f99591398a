package bucket

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"
	"unicode"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3/internal/sign"
)

// failure is why one attempt at a request failed, and what could help.
type failure struct {
	kind     fs.Kind
	text     string        // for people; what came from outside has passed through S3.plain
	retry    bool          // the same request may succeed soon
	timeout  bool          // the attempt has already waited long
	after    time.Duration // the pause that the server asks for
	region   string        // where the server says the bucket is
	location *url.URL      // where the server redirects to
	virtual  bool          // the server needs the bucket's name in the host
}

func final(kind fs.Kind, format string, args ...any) *failure {
	return &failure{kind: kind, text: fmt.Sprintf(format, args...)}
}

func transient(format string, args ...any) *failure {
	return &failure{kind: fs.KindUnavailable, text: fmt.Sprintf(format, args...), retry: true}
}

// of returns the failure as the error of a call.
func (f *failure) of(op, name string) error { return fs.E(op, f.kind, name, errors.New(f.text)) }

func missing() *failure { return final(fs.KindNotFound, "the bucket has no such object") }

func tooLarge(limit int64) *failure {
	return final(fs.KindCorrupt, "the object has more than the %d bytes expected; it was damaged or replaced", limit)
}

func tooShort(size int64) *failure {
	return final(fs.KindCorrupt, "the object has fewer than the %d bytes expected; it was damaged or replaced", size)
}

// broken explains an error of the connection.
func (s *S3) broken(err error) *failure {
	text := s.plain(err.Error())
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return final(fs.KindUnavailable,
			"%s; check the URL and this machine's clock, or give the certificate of the server's authority (CA) with --ca", text)
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return final(fs.KindUnavailable, "the server does not speak TLS; check the URL's scheme and port")
	}
	f := transient("the connection failed (%s); %s", text, adviceLink)
	if e, ok := errors.AsType[net.Error](err); ok {
		f.timeout = e.Timeout()
	}
	return f
}

// maxQuote is how many characters of a server's text an error repeats.
const maxQuote = 300

// plain makes a server's text fit for a terminal or a log: one short line, without control
// characters, and without the secrets, which servers may echo.
func (s *S3) plain(text string) string {
	for _, secret := range []string{s.config.SessionToken, s.config.Secret} {
		if secret != "" {
			text = strings.NewReplacer(secret, "[secret]", sign.Escape(secret, false), "[secret]").Replace(text)
		}
	}
	words := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	line := []rune(strings.Join(words, " "))
	if len(line) > maxQuote {
		return string(line[:maxQuote]) + "…"
	}
	return string(line)
}
