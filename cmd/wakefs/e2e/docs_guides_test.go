package e2e

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node"
)

// These tests check that each kind of sentence is on its page; see "Words and documents" in
// docs/CONTRIBUTING.md.

// dottedNumber matches all of a version or an address, so that 10.0.4.0 is not taken for 0.4.0.
var dottedNumber = regexp.MustCompile(`\d+(?:\.\d+)+`)

func TestGuidesNameNoRelease(t *testing.T) {
	pages := manualPages(t, repoRoot)
	releases := []string{dottedNumber.FindString(node.Version())}
	tableRow := regexp.MustCompile(`(?m)^\| (\d+\.\d+\.\d+) \|`)
	for _, m := range tableRow.FindAllStringSubmatch(pages[repoRoot+"/docs/UPGRADING.md"], -1) {
		releases = append(releases, m[1])
	}
	if len(releases) == 1 {
		t.Fatal("UPGRADING.md has no table of releases")
	}

	for path, text := range pages {
		if !strings.HasPrefix(path, repoRoot+"/docs/") || filepath.Base(path) == "UPGRADING.md" {
			continue
		}
		for i, line := range strings.Split(text, "\n") {
			for _, number := range dottedNumber.FindAllString(line, -1) {
				if slices.Contains(releases, number) {
					t.Errorf("%s:%d names release %s; move that to UPGRADING.md", path, i+1, number)
				}
			}
		}
	}
}
