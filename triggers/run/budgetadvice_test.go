package run

import (
	"regexp"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/script"
)

// The advice for each budget is a directive that a script can have, and that raises it.
func TestBudgetAdvice(t *testing.T) {
	parse := func(directive string) *script.Spec {
		src := "//wake:on arrive /*\n//wake:allow run tool\n" + directive + "\n" + handle
		spec, err := script.Parse("f", map[string]string{"f.go": src})
		must(t, err)
		return spec
	}
	suggested := regexp.MustCompile(`//wake:budget \S+`)
	for had, want := range map[string]string{
		"cpu=100ms": "cpu=1s", "cpu=10s": "cpu=1m", "wall=1m": "wall=4m", "wall=2h": "wall=8h", "wall=23h": "wall=24h",
		"memory=128MiB": "memory=512MiB", "memory=900GiB": "memory=1024GiB", "read=0": "read=1MiB", "read=1GB": "read=4GiB",
		"write=1GiB": "write=4GiB", "ops=100000": "ops=1000000", "scratch=100MiB": "scratch=400MiB",
	} {
		name, value, _ := strings.Cut(had, "=")
		advice := BudgetAdvice(name+" budget of "+value+" exceeded", parse("//wake:budget "+had), nil)
		directive := suggested.FindString(advice)
		if directive != "//wake:budget "+want || !strings.Contains(advice, "usual cause: ") {
			t.Errorf("%s: %s", had, advice)
		}
		parse(directive)
	}

	const cpu = "cpu budget of 10s exceeded"
	if advice := BudgetAdvice(cpu, &script.Spec{Budget: script.DefaultBudget()}, nil); !strings.Contains(advice, "interpreted") {
		t.Errorf("without programs: %s", advice)
	}
	if advice := BudgetAdvice(cpu, parse(""), []string{"cpu"}); suggested.MatchString(advice) || !strings.Contains(advice, "--owner-budget") {
		t.Errorf("with a cap: %s", advice)
	}
	if advice := BudgetAdvice(cpu, parse("//wake:budget cpu=24h"), nil); suggested.MatchString(advice) {
		t.Errorf("at the maximum: %s", advice)
	}
	if advice := BudgetAdvice("the travel budget of May is missing", parse(""), nil); advice != "" {
		t.Errorf("another error: %s", advice)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

const handle = `package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error { return nil }
`
