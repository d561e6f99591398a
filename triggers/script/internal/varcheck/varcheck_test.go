package varcheck

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// withLabels turns each v:N into the variable v with the label N.
func withLabels(text string) string {
	return regexp.MustCompile(`v\d?:\d`).ReplaceAllStringFunc(text, func(s string) string {
		variable, label, _ := strings.Cut(s, ":")
		n, _ := strconv.Atoi(label)
		return Label(n, variable)
	}) + "\n"
}

func TestCheck(t *testing.T) {
	const overwritten, unset = "has overwritten it", "before its assignment"
	a, b := Label(1, "v1"), Label(2, "v2")

	for _, c := range []struct{ name, body, want string }{
		{"one value after another", "v:1 = 1\nv:2 = v:1 + 1\nreturn v:2", ""},
		{"a closure's variable is reused", "v:1 = new(T)\nf = mk1(v:1)\nv:2 = new(T)\nreturn *v:1", overwritten},
		{"a deferred call", "v:1 = 1\nv:2 = 2\ndd.Add(th1(dd, v:1))", overwritten},
		{"an assignment without a label", "v:1 = 1\nv = 2\nreturn v:1", overwritten},
		{"a store into a part", "v:1 = x\nv:2 = y\nv:1.X = 1", overwritten},
		{"an operator with assignment", "v:1 = 1\nv:2 += 1", overwritten},
		{"overwritten in one branch", "v:1 = 1\nif c {\nv:2 = 2\n}\nreturn v:1", overwritten},
		{"overwritten in a branch that returns", "v:1 = 1\nif c {\nv:2 = 2\nreturn v:2\n}\nreturn v:1", ""},
		{"overwritten before a panic", "v:1 = 1\nif c {\nv:2 = 2\n" + Unreachable() + "}\nreturn v:1", ""},
		{"assigned in one branch", "if c {\nv:1 = 1\n}\nreturn v:1", unset},
		{"assigned in both branches", "if c {\nv:1 = 1\n} else {\nv:1 = 2\n}\nreturn v:1", ""},
		{"undefined in one branch", Undefined("v:1") + "if c {\nv:1 = 1\n}\nreturn v:1", ""},
		{"overwritten by the last iteration", "v:1 = 1\nL1:\nf(v:1)\nv:2 = 2\ngoto L1", overwritten},
		{"overwritten before continue", "v:1 = 1\nfor i := range s {\nf(v:1)\nv:2 = 2\ncontinue\n}", overwritten},
		{"assigned in a range", "for i := range s {\nv:1 = 1\n}\nreturn v:1", unset},
		{"assigned in a range that runs", "for i := range " + NonEmpty("s") + " {\nv:1 = 1\n}\nreturn v:1", ""},
		{"an omitted move", "v:1 = 1\n" + Holds("v:2", "v:1") + "return v:1 + v:2", ""},
		{"bytecode changes an alias", "v:1 = 1\n" + Holds("v:2", "v:1") + "loop(&v:2)\nreturn v:1", overwritten},
		{"a move between variables is omitted", "v1:1 = 1\n" + Holds("v2:2", "v1:1"), "two variables"},
		{"a swap in the wrong order", a + " = 1\n" + b + " = 2\n" + Next(a) + " = " + b + "\n" + Next(b) + " = " + a, overwritten},
		{"a result after a panic", "f()\nv:1 = new(T)\ng()\nreturn\n" + Recovered() + "return *v:1", ""},
		{"a reused result", "v:1 = new(T)\nv:2 = new(T)\nv:1 = new(T)\n" + Recovered() + "return *v:1", overwritten},
		{"outside the subset", "switch {\n}", "not in the subset"},
	} {
		t.Run(c.name, func(t *testing.T) {
			err := Check(withLabels(c.body))
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("the error is %v, want %q", err, c.want)
			}
		})
	}
}

func TestPlain(t *testing.T) {
	text := withLabels(Holds("v:2", "v:1") + "for i := range " + NonEmpty("v:2") + " {")
	if got, want := Plain(text), "for i := range v {\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
