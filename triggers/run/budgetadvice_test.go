package run

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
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
		name, _, _ := strings.Cut(had, "=")
		advice := BudgetAdvice(worker.Resource(name), parse("//wake:budget "+had), nil)
		directive := suggested.FindString(advice)
		if directive != "//wake:budget "+want || !strings.Contains(advice, "usual cause: ") {
			t.Errorf("%s: %s", had, advice)
		}
		parse(directive)
	}

	const cpu = worker.CPU
	if advice := BudgetAdvice(cpu, &script.Spec{Budget: script.DefaultBudget()}, nil); !strings.Contains(advice, "interpreted") {
		t.Errorf("without programs: %s", advice)
	}
	if advice := BudgetAdvice(cpu, parse(""), []string{"cpu"}); suggested.MatchString(advice) || !strings.Contains(advice, "--owner-budget") {
		t.Errorf("with a cap: %s", advice)
	}
	if advice := BudgetAdvice(cpu, parse("//wake:budget cpu=24h"), nil); suggested.MatchString(advice) {
		t.Errorf("at the maximum: %s", advice)
	}
	if advice := BudgetAdvice("", parse(""), nil); advice != "" {
		t.Errorf("another error: %s", advice)
	}
}

// A function's own error may read like that of a budget, on this node and on another.
func TestErrorTextIsNoBudget(t *testing.T) {
	const text = "read budget of 3 books exceeded"
	spec := &script.Spec{Budget: script.DefaultBudget()}
	for budget, result := range map[worker.Resource]worker.Result{"": worker.Failed, worker.Read: worker.Exceeded} {
		here := classify(&facts{spec: spec, outcome: worker.Outcome{Result: result, Budget: budget, Reason: text}})
		var sent Response
		sent.setEnd(here)
		encoded, err := json.Marshal(&sent)
		must(t, err)

		for _, end := range []CallEnd{here, endOf(t, encoded)} {
			ExplainBudget(end.Err, spec, nil)
			if isAdvised := end.Err.Error() != text; isAdvised != (budget != "") {
				t.Errorf("%v: %v", result, end.Err)
			}
		}
	}
}

func TestBudgetFromPreviousRelease(t *testing.T) {
	end := endOf(t, []byte(`{"result": "failed", "error": "cpu budget of 10s exceeded"}`))
	if end.Failure.Budget != worker.CPU {
		t.Errorf("got %+v", end.Failure)
	}
}

func endOf(t *testing.T, response []byte) CallEnd {
	var a Response
	must(t, json.Unmarshal(response, &a))
	return a.End()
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
