package wakerclone

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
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
)

func (e *serverError) Error() string { return e.text }

func (e *serverError) Is(target error) bool {
	return target == fs.ErrNotExist && e.cause == causeMissing
}

// rclone tells most causes apart only by their texts.
var (
	outageText = regexp.MustCompile(`connection (lost|reset|refused|error)|broken pipe|\bEOF\b|i/o timeout|` +
		`closed network connection|deadline exceeded|timeout awaiting|RequestError|` +
		`\b(429|50[234]) [A-Z]|status code: (429|50[234])`)
	refusalText = regexp.MustCompile(`couldn't connect SMB: response error: .*(logon is invalid|account|password)|` +
		`unable to authenticate|401 Unauthorized|InvalidAccessKeyId|SignatureDoesNotMatch`)
	hostKeyText     = regexp.MustCompile(`knownhosts: key (mismatch|is unknown)`)
	certificateText = regexp.MustCompile(`x509: certificate signed by unknown authority`)
	missingText     = regexp.MustCompile(`directory not found`)
	shareText       = regexp.MustCompile(`Network Name Not Found|must be a valid share name`)
	busyText        = regexp.MustCompile(`share access flags|conflicting file lock|423 Locked`)
)

// run runs rclone with the names as its input. An error means that it has not run to its end.
func (r *Remote) run(names []string, args ...string) (*output, error) {
	if err := r.prepare(); err != nil {
		return nil, err
	}

	res := &output{now: r.c.Now, limit: r.stallLimit(), advanced: r.c.Now()}
	cmd := r.c.Command("rclone", append(args, "--stats", "1s")...)
	cmd.Env = r.env
	cmd.Stdin = strings.NewReader(strings.Join(names, "\n"))
	cmd.Stdout = writerFunc(res.writeStdout)
	cmd.Stderr = writerFunc(res.writeStderr)
	err := cmd.Run()

	_, res.failed = errors.AsType[*wake.ExitError](err)
	switch {
	case errors.Is(err, errStalled):
		text := fmt.Sprintf("%s: %v for %v; if the server is that slow, raise Timeout",
			r.server.Address, errStalled, res.limit.Round(time.Second))
		return nil, &serverError{causeOutage, text}
	case res.failed:
		res.log = append(res.log, logEntry{Level: "error", Msg: err.Error()})
	case err != nil:
		return nil, err
	default:
		r.reached = true
	}
	return res, nil
}

// stallLimit is how long rclone may show no progress. It shows none while it lists one folder, so
// the limit grows with the time that the event has waited.
func (r *Remote) stallLimit() time.Duration {
	timeout, err := time.ParseDuration(r.server.Timeout)
	if err != nil {
		timeout = 5 * time.Minute // rclone's default
	}
	return max(5*timeout, min(r.age, time.Hour))
}

// prepare makes the settings, unless the server has refused them before.
func (r *Remote) prepare() error {
	if r.env != nil {
		return nil
	}

	refused, err := readIfThere(r.c, path.Join(r.server.State, refusedFile))
	if err != nil {
		return err
	}
	if refused != "" && refused == r.server.loginID(r.c) {
		return &serverError{causeOther, r.server.refusal(r.c)}
	}

	if r.env, err = r.server.environ(r.c); err != nil {
		return &serverError{causeOther, err.Error()}
	}
	return nil
}

// reason returns the message without the name of its file, which may look like any cause.
func (e logEntry) reason() string {
	if e.Object == "" {
		return e.Msg
	}
	name := regexp.QuoteMeta(path.Base(e.Object))
	return regexp.MustCompile(`[/\\ "]`+name+`([:" ]|$)`).ReplaceAllString(e.Msg, " $1")
}

// failure returns the error of a command that has failed, by its first message.
func (r *Remote) failure(folder string, res *output) error {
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
	case outageText.MatchString(reason):
		return &serverError{causeOutage, s.Address + ": " + entry.Msg}
	case missingText.MatchString(reason):
		return &serverError{causeMissing, fmt.Sprintf("%s has no folder %q; create it there, or correct it with "+
			"`wakefs function set %s`", s.Address, path.Join(folder, entry.Object), r.c.Trigger())}
	case shareText.MatchString(reason):
		return &serverError{causeOther, fmt.Sprintf("%s has no share for %q; write it as SHARE/FOLDER with "+
			"`wakefs function set %s`", s.Address, folder, r.c.Trigger())}
	}
	return &serverError{causeOther, fmt.Sprintf("%s, in %q: %s", s.Address, path.Join(folder, entry.Object), entry.Msg)}
}

// runEach runs a command for some files of a folder, and returns why it has failed for any of them.
// Only a message that begins with done counts as a success: rclone passes over a missing file in
// silence.
func (r *Remote) runEach(folder string, names []string, done string, args ...string) (Failures, error) {
	failed := Failures{}
	var valid []string
	for _, name := range names {
		failed[name] = r.server.CheckName(name)
		if failed[name] == nil {
			failed[name] = ErrPassedOver
			valid = append(valid, name)
		}
	}
	if len(valid) == 0 {
		return failed, nil
	}

	res, err := r.runOn(folder, valid, args...)
	if err != nil {
		return nil, err
	}

	blamesFile := false
	for _, entry := range res.log {
		switch {
		case failed[entry.Object] != ErrPassedOver:
		case strings.HasPrefix(entry.Msg, done) && !entry.isError():
			delete(failed, entry.Object)
		case !entry.isError():
		case busyText.MatchString(entry.reason()):
			failed[entry.Object] = ErrBusy
			blamesFile = true
		default:
			if e := r.explain(folder, entry); e.cause == causeOutage || e.cause == causeRefusal {
				return nil, e
			}
			failed[entry.Object] = errors.New(entry.Msg)
			blamesFile = true
		}
	}
	if res.failed && !blamesFile {
		return nil, r.failure(folder, res)
	}
	return failed, nil
}

// runOn runs a command for the named files, without listing their folder.
func (r *Remote) runOn(folder string, names []string, args ...string) (*output, error) {
	// At the top of a share, rclone would try a wrong password once for each file.
	if r.server.Kind == "smb" && !r.reached && !strings.Contains(strings.Trim(folder, "/"), "/") {
		if _, err := r.Folders(path.Join(folder, ".wakefs-none")); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return r.run(names, append(args, "--no-traverse", "--files-from-raw", "-")...)
}
