package main

import (
	"bytes"
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestOffsiteStep runs the step against the real node in WAKEFS_BIN.
func TestOffsiteStep(t *testing.T) {
	binary := os.Getenv("WAKEFS_BIN")
	testkit.NeedRoot(t)
	testkit.NeedFUSE(t)
	if binary == "" {
		t.Skip("needs the binary that WAKEFS_BIN names, as in make test")
	}
	sizes := tinySizes
	sizes.offsite = offsiteSizes{files: 100, rounds: 1}
	c := &config{wakefs: binary, dir: t.TempDir(), disks: 1, rounds: 1, json: true, sizes: &sizes,
		match: regexp.MustCompile("^offsite$")}
	var out bytes.Buffer
	must(t, run(t.Context(), c, &out, &progress{out: t.Output(), start: time.Now()}))
	var back struct {
		Results []jsonResult `json:"results"`
	}
	must(t, json.Unmarshal(out.Bytes(), &back))
	medians := map[string]float64{}
	for _, r := range back.Results {
		medians[strings.TrimPrefix(r.Name, "off site, 100 files: ")] = median(r.Wakefs)
	}
	for name, least := range map[string]float64{
		"PUTs of the first upload":         4, // format, owner, a pack and the point
		"a round of 20 changes, mean sent": offsiteFile / 1e6,
		"restore to the first file read":   0.001,
	} {
		if medians[name] < least {
			t.Errorf("%s is %v, want at least %v", name, medians[name], least)
		}
	}
	wantEmpty(t, c.dir)
}

func TestOffsiteStepNeedsRoom(t *testing.T) {
	c := fakeConfig(t, "works")
	c.match = regexp.MustCompile("^offsite$")
	c.files = 2e9
	var out bytes.Buffer
	must(t, run(t.Context(), c, &out, &progress{out: t.Output(), start: time.Now()}))
	if !strings.Contains(out.String(), "the step offsite was skipped: it needs 92,002 GB") {
		t.Errorf("printed:\n%s", &out)
	}
}
