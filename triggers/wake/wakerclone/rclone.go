package wakerclone

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

// run runs rclone. An error means that it has not run to its end.
func (r *Remote) run(args ...string) (*output, error) { return r.runWith(nil, 0, "rclone", args...) }

// runWith is like run, with names as the input. For toBegin, see output.
func (r *Remote) runWith(names []string, toBegin time.Duration, program string, args ...string) (*output, error) {
	if err := r.prepare(); err != nil {
		return nil, err
	}

	res := &output{now: r.c.Now, limit: r.stallLimit(), toBegin: toBegin, advanced: r.c.Now()}
	cmd := r.c.Command(program, append(args, "--stats", "1s")...)
	cmd.Env = r.env
	cmd.Stdin = strings.NewReader(strings.Join(names, "\n"))
	cmd.Stdout = writerFunc(res.writeStdout)
	cmd.Stderr = writerFunc(res.writeStderr)
	err := cmd.Run()

	exit, hasExited := errors.AsType[*wake.ExitError](err)
	res.failed = hasExited && exit.Signal == ""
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

	refused, err := r.server.isNoted(r.c, refusedFile)
	if err != nil {
		return err
	}
	if refused {
		return &serverError{causeOther, r.server.refusal(r.c)}
	}

	if r.env, err = r.server.environ(r.c); err != nil {
		return &serverError{causeOther, err.Error()}
	}
	return nil
}
