package e2e

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

var (
	queried = regexp.MustCompile(`\b((?:wakefs|process|go)_\w+)(?:\{([^}]*)\})?`)
)

// checkMonitoring holds the alert rules and the Grafana board against what a node serves: each metric that they ask for is there, with the
// labels, and each alert names a part of the manual that is there.
func checkMonitoring(t *testing.T, served string) {
	t.Helper()
	labels := map[string][]string{} // of each metric
	for _, m := range metricSeries.FindAllStringSubmatch(served, -1) {
		has := []string{"instance", "job"} // Prometheus adds them
		for _, l := range metricLabel.FindAllStringSubmatch(m[2], -1) {
			has = append(has, l[1])
		}
		labels[m[1]] = append(labels[m[1]], has...)
	}
	var asked []string
	var rules struct {
		Groups []struct {
			Rules []struct {
				Alert, Expr string
				Annotations struct{ Runbook string }
			}
		}
	}
	b, err := os.ReadFile("../dist/monitoring/wakefs.rules.yml")
	if err == nil {
		err = yaml.Unmarshal(b, &rules)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range rules.Groups[0].Rules {
		asked = append(asked, r.Expr)
		page, at, _ := strings.Cut(r.Annotations.Runbook, "#")
		text, err := os.ReadFile("../../../" + page)
		if err != nil {
			t.Errorf("%s: %v", r.Alert, err)
		}
		if !hasAnchor(string(text), at) {
			t.Errorf("%s: %s has no part %s", r.Alert, page, at)
		}
	}
	var board struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if b, err = os.ReadFile("../dist/monitoring/grafana.json"); err == nil {
		err = json.Unmarshal(b, &board)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range board.Panels {
		for _, q := range p.Targets {
			asked = append(asked, q.Expr)
		}
	}
	if len(asked) < 20 {
		t.Errorf("only %d queries were found", len(asked))
	}
	for _, expr := range asked {
		for _, m := range queried.FindAllStringSubmatch(expr, -1) {
			if labels[m[1]] == nil {
				t.Errorf("no node serves %s, for %s", m[1], expr)
			}
			for _, l := range regexp.MustCompile(`(\w+)(?:=|!)`).FindAllStringSubmatch(m[2], -1) {
				if !slices.Contains(labels[m[1]], l[1]) {
					t.Errorf("%s has no label %s, for %s", m[1], l[1], expr)
				}
			}
		}
	}
}
