package examples

import (
	"slices"
	"testing"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// specOf returns the settings of a sample with its defaults.
func specOf(t *testing.T, name string) *script.Spec {
	t.Helper()
	all := All()
	s := all[slices.IndexFunc(all, func(s Sample) bool { return s.Name == name })]
	files, err := script.WithPlaceholders(name, s.Files())
	if err != nil {
		t.Fatal(err)
	}
	spec, err := script.Parse(name, files)
	if err != nil {
		t.Fatal(err)
	}
	return spec
}

func TestSamplesAreConfinedAndDescribed(t *testing.T) {
	for _, s := range All() {
		spec := specOf(t, s.Name)
		first := "In"
		if s.Name == "fetch" { // it watches a server
			first = "Out"
		}
		if !spec.Confined() || spec.Params[0].Name != first {
			t.Errorf("%s is not confined, or its first parameter is not %s", s.Name, first)
		}
		for _, p := range spec.Params {
			if p.About == "" {
				t.Errorf("%s does not describe %s", s.Name, p.Name)
			}
		}
	}
}

func TestRotatedLogsWakeLogrollup(t *testing.T) {
	spec := specOf(t, "logrollup")
	for _, name := range []string{
		"app.log.1", "app.log.2.gz", "app.log-20260102", "app.log-20260102.gz", "app.log.2026-01-02", "app-2026-01-02.log",
		"app_20260102.log.gz", "app-2026-01-02T10-30-00.000.log", "app-2026-01-02T10-30-00.000.log.gz",
	} {
		if !spec.Wakes(wake.Arrive, "/logs/"+name, "") {
			t.Errorf("%s wakes nothing", name)
		}
	}
}

// TestSamplesTakeWholeFiles checks the rule that spares a sample all files that are gone or half
// written. Its Handle has no checks for those.
func TestSamplesTakeWholeFiles(t *testing.T) {
	seeEveryFile := []string{"alert", "chargeback", "expire", "fetch", "logrollup", "quarantine", "quota", "virusscan"}
	for _, s := range All() {
		rules := specOf(t, s.Name).Rules
		if ready := len(rules) > 0 && rules[0].Ready; ready == slices.Contains(seeEveryFile, s.Name) {
			t.Errorf("%s has ready: %v", s.Name, ready)
		}
	}
}
