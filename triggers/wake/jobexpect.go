package wake

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// This file checks that the program has made its results.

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

// checkMade returns an error if the program was told where to put a result, and has made nothing.
// It may skip a file whose earlier result is current.
func (r *jobRun) checkMade(earlier []expectation) error {
	if r.Filter || !r.madeNothing || r.Stdout != "" && r.printed {
		return nil
	}
	if slices.ContainsFunc(earlier, func(x expectation) bool { return r.isCurrent(x.before) }) {
		return nil
	}

	words := slices.Concat(r.Command[1:], r.Env)
	for _, v := range r.Volumes {
		if !v.ReadOnly {
			words = append(words, v.Folder)
		}
	}
	for _, word := range words {
		isInput := r.fill(word) == r.file // Out may be In
		if slices.Contains(jobPlaceholder.FindAllString(word, -1), "{out}") && !isInput {
			return Permanent(fmt.Errorf("%s has exited with 0, but has written nothing, although it was given %q; see what it "+
				"printed. If some files are meant to have no result, repeat `wakefs function new` with --filter", r.Command[0], r.spell(word)))
		}
	}
	return nil
}

func (x *expectation) isMet(c *Context) (bool, error) {
	if x.pattern == "" {
		now, err := c.Lstat(x.path)
		return err == nil && (now.Ino() != x.before.Ino() || now.Version() != x.before.Version()), err
	}

	return c.fromPath("stat", path.Dir(x.path), func(dir string) (bool, error) { return c.host.Made(dir, x.pattern) })
}
