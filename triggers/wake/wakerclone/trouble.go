package wakerclone

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

// A call that fails commits nothing, so it cannot remember that it has reported a problem. Instead
// a call writes the problem into a new file, whose arrival becomes a dead letter. When the problem
// ends or changes, the file is emptied, and the success of that arrival drops the dead letter.
const (
	problemsFolder = "problems"
	serverProblem  = "server"
	filesProblem   = "files"
)

// refusedFile identifies the login that the server has refused. That is not tried again.
const refusedFile = "refused"

// Run calls step for an event, unless the event is that of a problem.
//
// If step fails, the event waits, unless the error is [wake.Permanent]. A server that needs a
// person is reported by one dead letter, which goes away when the server is usable again. A refused
// login is not tried again until the user, the secret or the server has changed.
//
// If step returns an error of its Remote, its changes until then may be committed. So it should
// change files only after its last use of the Remote.
func (s Server) Run(c *wake.Context, e wake.Event, step func(*Remote) error) error {
	if path.Dir(e.Path) == path.Join(s.State, problemsFolder) {
		text, err := readIfThere(c, e.Path)
		switch {
		case err != nil:
			return err
		case text == "":
			return c.RemoveAll(e.Path)
		}
		return wake.Permanent(errors.New(text + "\nThis needs no retry, and goes away with its cause."))
	}
	if err := s.makeState(c); err != nil {
		return err
	}

	r := &Remote{c: c, server: s, age: c.Now().Sub(e.Time)}
	err := step(r)
	if err != nil {
		return s.wait(c, e, err)
	}
	if !r.reached {
		return nil
	}
	return errors.Join(c.RemoveAll(path.Join(s.State, refusedFile)), s.report(c, serverProblem, ""))
}

// makeState keeps other users from the names of files, which the state has.
func (s Server) makeState(c *wake.Context) error {
	if c.Exists(path.Join(s.State, problemsFolder)) {
		return nil
	}
	return errors.Join(c.MkdirAll(path.Join(s.State, problemsFolder)), c.Chmod(s.State, 0o700))
}

// wait returns the result of a call whose step has failed.
func (s Server) wait(c *wake.Context, e wake.Event, err error) error {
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
	}

	_, known, readErr := s.reported(c, serverProblem)
	if readErr != nil {
		return readErr
	}
	if failure.cause == causeRefusal {
		if err := c.WriteFile(path.Join(s.State, refusedFile), []byte(s.loginID(c))); err != nil {
			return err
		}
	} else if sameProblem(known, failure.Error()) {
		return later
	}
	c.Log(failure)
	return errors.Join(s.report(c, serverProblem, failure.Error()), c.Again())
}

// sameProblem compares two texts except for their digits, which may be of a port or of a time.
func sameProblem(a, b string) bool {
	isDigit := func(r rune) bool { return '0' <= r && r <= '9' }
	return slices.Equal(strings.FieldsFunc(a, isDigit), strings.FieldsFunc(b, isDigit))
}

// loginID changes with the login. It has 16 bits, so it cannot confirm a guess at the password.
func (s Server) loginID(c *wake.Context) string {
	password, _ := s.password(c) // a missing secret fails the login
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", []string{s.Kind, s.Address, s.User, s.Options, password}))
	return fmt.Sprintf("%x\n", sum[:2])
}

func (s Server) refusal(c *wake.Context) string {
	return fmt.Sprintf("%s has refused the login of %s, which is not tried again, so that the account is not locked; "+
		"correct User, or the secret with `wakefs secret add %s`, or remove %s in wakefs to try it once more",
		s.Address, s.User, s.Secret, path.Join(s.State, refusedFile))
}

// maxReported is how many files a report names.
const maxReported = 10

// Report takes a line for each file that needs a person now. They become one dead letter, which
// goes away with a report of no lines.
func (r *Remote) Report(lines []string) error {
	lines = slices.Sorted(slices.Values(lines))
	if more := len(lines) - maxReported; more > 0 {
		lines = append(lines[:maxReported], fmt.Sprintf("and %d more", more))
	}
	return r.server.report(r.c, filesProblem, strings.Join(lines, "\n"))
}

// report replaces the text of a problem, which is "" if there is none.
func (s Server) report(c *wake.Context, problem, text string) error {
	name, known, err := s.reported(c, problem)
	if err != nil || known == text {
		return err
	}

	if known != "" {
		err = c.WriteFile(name, nil)
	}
	if err != nil || text == "" {
		return err
	}
	return c.WriteFile(path.Join(s.State, problemsFolder, problem+"-"+c.Key()[:8]), []byte(text))
}

// reported returns the file and the text of a problem, if it has one.
func (s Server) reported(c *wake.Context, problem string) (name, text string, err error) {
	files, err := c.ReadDir(path.Join(s.State, problemsFolder))
	for _, f := range files {
		if strings.HasPrefix(f.Name(), problem) && f.Size() > 0 {
			name = path.Join(s.State, problemsFolder, f.Name())
			text, err = readIfThere(c, name)
		}
	}
	return name, text, err
}

func readIfThere(c *wake.Context, name string) (string, error) {
	data, err := c.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return string(data), err
}
