package wakerclone

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
)

// A serverError is a failure of a whole command, and not of one of its files.
type serverError struct {
	cause cause
	text  string
}

type cause int

const (
	causeOther cause = iota
	causeOutage
	causeRefusal // of the login, just now
	causeMissing // a folder
	causeDenied  // the account lacks a permission
	causeLogin   // it has failed, and the server has not said that it is wrong
)

func (e *serverError) Error() string { return e.text }

func (e *serverError) Is(target error) bool {
	switch e.cause {
	case causeMissing:
		return target == fs.ErrNotExist
	case causeDenied:
		return target == fs.ErrPermission
	}
	return false
}

// concernsAll reports whether any other path would have failed too.
func (e *serverError) concernsAll() bool {
	return e.cause == causeOutage || e.cause == causeRefusal || e.cause == causeLogin
}

// rclone tells most causes apart only by their texts.
var (
	outageText = regexp.MustCompile(`connection (lost|reset|refused|error)|broken pipe|\bEOF\b|i/o timeout|` +
		`closed network connection|deadline exceeded|timeout awaiting|RequestError|` +
		`dial tcp|No more connections|Insufficient (system|server) resources|no logon servers|` +
		`\b(429|50[234]) [A-Z]|[sS]tatus ?[cC]ode: (429|50[234])`)
	refusalText = regexp.MustCompile(`couldn't connect SMB: response error: .*(logon is invalid|account|password)|` +
		`unable to authenticate|authentication failures|401 Unauthorized|InvalidAccessKeyId|SignatureDoesNotMatch`)
	loginText       = regexp.MustCompile(`ssh: handshake failed|couldn't connect SMB`)
	hangUpText      = regexp.MustCompile(`ssh: handshake failed: .*(EOF|connection reset)`)
	deniedText      = regexp.MustCompile(`(?i)permission denied|access ?denied|forbidden|not allowed|OP_UNSUPPORTED`)
	forbiddenText   = regexp.MustCompile(`(?s)(read metadata failed|couldn't list files).*403 Forbidden`)
	hostKeyText     = regexp.MustCompile(`knownhosts: key (mismatch|is unknown)`)
	certificateText = regexp.MustCompile(`x509: certificate signed by unknown authority`)
	missingText     = regexp.MustCompile(`directory not found`)
	shareText       = regexp.MustCompile(`Network Name Not Found|must be a valid share name`)
	busyText        = regexp.MustCompile(`share access flags|conflicting file lock|423 Locked`)
)

// reason returns the message without the path of its file, which may look like any cause.
func (e logEntry) reason() string {
	if e.Object == "" {
		return e.Msg
	}
	name := regexp.QuoteMeta(path.Base(e.Object))
	whole := strings.ReplaceAll(regexp.QuoteMeta(e.Object), "/", `[/\\]`)
	return regexp.MustCompile(`[/\\ "](?:`+whole+"|"+name+`)([:" ]|$)`).ReplaceAllString(e.Msg, " $1")
}

// failure returns the error of a command by its first message, or nil if it has succeeded.
func (r *Remote) failure(folder string, res *output) error {
	if !res.failed {
		return nil
	}
	for _, entry := range res.log {
		if entry.isError() {
			return r.explain(folder, entry)
		}
	}
	return nil
}

func (r *Remote) explain(folder string, entry logEntry) *serverError {
	s, reason := r.server, entry.reason()
	switch {
	case hostKeyText.MatchString(reason):
		return &serverError{causeOther, s.Address + " has shown a key that HostKey lacks; " + s.hostKeyAdvice(r.c)}
	case certificateText.MatchString(reason):
		return &serverError{causeOther, s.Address + " has a certificate that this node does not trust; copy it, or that " +
			"of its authority, to /usr/local/share/ca-certificates/NAME.crt, and run update-ca-certificates"}
	case refusalText.MatchString(reason):
		return &serverError{causeRefusal, s.refusal(r.c) + "\n" + entry.Msg}
	case hangUpText.MatchString(reason) && r.hangsUpOnPassword():
		return &serverError{causeLogin, s.Address + ": " + entry.Msg}
	case outageText.MatchString(reason), loginText.MatchString(reason) && r.reached:
		return &serverError{causeOutage, s.Address + ": " + entry.Msg}
	case loginText.MatchString(reason):
		return &serverError{causeLogin, s.Address + ": " + entry.Msg}
	case missingText.MatchString(reason):
		return &serverError{causeMissing, fmt.Sprintf("%s has no folder %q; create it there, or correct it with "+
			"`wakefs function set %s`", s.Address, path.Join(folder, entry.Object), r.c.Trigger())}
	case shareText.MatchString(reason):
		return &serverError{causeOther, fmt.Sprintf("%s has no share for %q; write it as SHARE/FOLDER with "+
			"`wakefs function set %s`", s.Address, folder, r.c.Trigger())}
	}

	text := fmt.Sprintf("%s, in %q: %s", s.Address, path.Join(folder, entry.Object), entry.Msg)
	switch {
	case !r.reached && entry.Object == "" && forbiddenText.MatchString(reason): // by WebDAV
		return &serverError{causeLogin, text}
	// rclone says "couldn't initialise" of a session that is denied.
	case deniedText.MatchString(reason) && !strings.Contains(reason, "couldn't initiali"):
		r.reached = true
		return &serverError{causeDenied, text}
	}
	return &serverError{causeOther, text}
}
