package wakerclone

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

// The names of the problems that need a person; see wake.Context.SetProblem.
const (
	serverProblem = "server"
	filesProblem  = "files"
)

// Run calls step for an event.
//
// If step fails, the event waits, unless the error is [wake.Permanent]. A server that needs a
// person is reported as the function's problem "server", until it is usable again. A refused login
// is not tried again until the user, the secret or the server has changed. A login that fails in
// any other way, although the server is up, is tried twice.
//
// If step returns an error of its Remote, its changes until then may be committed. So it should
// change files only after its last use of the Remote.
func (s Server) Run(c *wake.Context, e wake.Event, step func(*Remote) error) error {
	if s.isProblemFile(e.Path) {
		return c.RemoveAll(e.Path)
	}
	if found, err := s.emptyProblemFiles(c); found || err != nil {
		return errors.Join(err, c.Again())
	}
	return s.runStep(c, e, step, c.Again)
}

// RunBatch is Run for the events of HandleBatch, oldest first. Only one call at a time may use the
// server, so use it for events that are [wake.Context.Resumed].
func (s Server) RunBatch(c *wake.Context, events []wake.Event, step func(*Remote) error) error {
	return s.runStep(c, events[0], step, func() (err error) {
		for _, e := range events {
			err = cmp.Or(err, c.Postpone(e, 0, ""))
		}
		return err
	})
}

// runStep calls step. again keeps the call's events waiting although the call succeeds.
func (s Server) runStep(c *wake.Context, e wake.Event, step func(*Remote) error, again func() error) error {
	if err := s.makeState(c); err != nil {
		return err
	}

	r := &Remote{c: c, server: s, age: c.Now().Sub(e.Time)}
	err := step(r)
	if err != nil {
		return s.wait(c, e, err, again)
	}
	if !r.reached {
		return nil
	}
	return errors.Join(s.forgetFailedLogins(c), c.SetProblem(serverProblem, ""))
}

// makeState keeps other users from the names of files, which the state has.
func (s Server) makeState(c *wake.Context) error {
	if info, err := c.Stat(s.State); err == nil && info.Mode()&0o077 == 0 {
		return nil
	}
	return errors.Join(c.MkdirAll(s.State), c.Chmod(s.State, 0o700))
}

// wait returns the result of a call whose step has failed.
func (s Server) wait(c *wake.Context, e wake.Event, err error, again func() error) error {
	age := c.Now().Sub(e.Time)
	later := wake.RetryAfter(min(max(age/4, time.Second), time.Minute), err)

	failure, ok := errors.AsType[*serverError](err)
	_, isPermanent := errors.AsType[*wake.PermanentError](err)
	switch {
	case isPermanent, errors.Is(err, wake.ErrNoSpace): // the node waits for space
		return err
	case !ok:
		return later
	case failure.cause == causeOutage:
		// If the node has seen the outage, it waits for a day without counting an attempt, and
		// `wakefs status` names the server.
		if c.Attempt() == 1 && age < 23*time.Hour {
			return err
		}
		return later
	case failure.cause == causeRefusal, failure.cause == causeLogin:
		// Only a call that succeeds can record the failure. Its next step waits.
		return errors.Join(s.noteFailedLogin(c, failure), again())
	}

	if err := c.SetProblem(serverProblem, failure.Error()); err != nil {
		return err
	}
	return later
}

// maxReported is how many files a report names.
const maxReported = 10

// Report takes a line for each file that needs a person now. They become the function's problem
// "files", which ends with a report of no lines.
func (r *Remote) Report(lines []string) error {
	lines = slices.Sorted(slices.Values(lines))
	if more := len(lines) - maxReported; more > 0 {
		lines = append(lines[:maxReported], fmt.Sprintf("and %d more", more))
	}
	return r.c.SetProblem(filesProblem, strings.Join(lines, "\n"))
}
