package hosttest

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
)

// SetProblem checks the names and the limit of a [wake.ProblemSetter] that has no problems yet. It
// leaves one, "login", with the text "the key is wrong".
func SetProblem(t *testing.T, h wake.ProblemSetter) {
	want := func(want error, name, text string) {
		t.Helper()
		if err := h.SetProblem(name, text); !errors.Is(err, want) {
			t.Errorf("setting %q to %q gives %v, want %v", name, text, err, want)
		}
	}

	for _, name := range []string{"", "Login", "a b", "a/b", "é", strings.Repeat("x", wake.MaxProblemName+1)} {
		want(fs.ErrInvalid, name, "text")
	}

	for i := range wake.MaxOwnProblems {
		want(nil, fmt.Sprint("p-", i), "text")
	}
	want(fs.ErrInvalid, "login", "one too many")
	want(nil, "login", "")
	want(nil, "p-0", "another text")

	for i := range wake.MaxOwnProblems {
		want(nil, fmt.Sprint("p-", i), "")
	}
	want(nil, "login", "the key is wrong")
}
