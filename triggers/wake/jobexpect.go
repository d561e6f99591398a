package wake

import (
	"fmt"
	"path"
	"strings"
)

// This file checks Job.Expect.

// An expectation is a file that the program must make.
type expectation struct {
	path    string
	pattern string   // for its name, if that has a *
	before  FileInfo // without a pattern: what was there before the program ran, or zero
}

var globQuoter = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`)

// expectations must be called before the program runs.
func (r *jobRun) expectations() (list []expectation) {
	for _, word := range r.Expect {
		x := expectation{path: path.Clean(r.fill(word))}
		if !path.IsAbs(x.path) {
			x.path = path.Join(r.out, x.path)
		}

		if pieces := strings.Split(path.Base(word), "*"); len(pieces) > 1 {
			for i := range pieces {
				pieces[i] = globQuoter.Replace(r.fill(pieces[i]))
			}
			x.pattern = path.Base(strings.Join(pieces, "*"))
		} else {
			x.before, _ = r.c.Lstat(x.path) // isMet meets the error too
		}
		list = append(list, x)
	}
	return list
}

func (r *jobRun) checkExpected(list []expectation) error {
	for _, x := range list {
		met, err := x.isMet(r.c)
		if err != nil && !isNotExist(err) {
			return err
		}
		if !met {
			return fmt.Errorf("%s has exited with 0, but has not made %q, so nothing of this call is kept; "+
				"see what it printed, or correct --expect", r.Command[0], x.path)
		}
	}
	return nil
}

func (x *expectation) isMet(c *Context) (bool, error) {
	if x.pattern == "" {
		now, err := c.Lstat(x.path)
		return err == nil && (now.Ino() != x.before.Ino() || now.Version() != x.before.Version()), err
	}

	dir, err := c.begin("stat", path.Dir(x.path))
	if err != nil {
		return false, err
	}
	return c.host.Made(dir, x.pattern)
}
