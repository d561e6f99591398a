package fs_test

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// Whatever a public package exports must work for ever once it is released.
func TestPublicPackagesAreListed(t *testing.T) {
	const file = "testdata/public-packages"
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	listed := strings.Fields(string(text))

	for _, p := range packages(t) {
		name := strings.TrimPrefix(p.ImportPath, module+"/")
		isPublic := p.Name != "main" && !slices.Contains(strings.Split(name, "/"), "internal")
		if isPublic && !slices.Contains(listed, name) {
			t.Errorf("%s is a new public package; move it below internal, or add it to %s", name, file)
		}
	}
}
