package cli

import (
	"strings"
	"testing"
)

func TestScaffoldOfEachSample(t *testing.T) {
	for _, name := range sampleNames() {
		src, _, err := scaffold("mine", name)
		if err != nil {
			t.Fatal(err)
		}
		test, err := scaffoldTest("mine", src)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if !strings.Contains(src, "\npackage mine\n") || !strings.HasPrefix(test, "package mine\n") {
			t.Errorf("%s has another package", name)
		}
	}
}
