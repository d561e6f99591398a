package cli

import (
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/examples"
)

func TestScaffoldOfEachSample(t *testing.T) {
	for _, name := range sampleNames(examples.All()) {
		files, err := scaffold("mine", name)
		if err != nil {
			t.Fatal(err)
		}
		src, test := files["mine.go"], files["mine_test.go"]
		if !strings.Contains(src, "\npackage mine\n") || !strings.HasPrefix(test, "package mine\n") {
			t.Errorf("%s has another package", name)
		}
	}
}

func TestNamesThatGoIgnores(t *testing.T) {
	for file, want := range map[string]bool{"resize_photos.go": true, "_mine.go": false, "from_windows.go": false} {
		if got := goBuilds(file); got != want {
			t.Errorf("%s: %t", file, got)
		}
	}
}
