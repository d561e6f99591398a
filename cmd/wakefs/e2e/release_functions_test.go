package e2e

import (
	"path/filepath"
	"runtime"
	"testing"
)

// withFunctions returns the releases that have compiled one function, and written one around a
// script.
func withFunctions(t *testing.T) (releases []string) {
	archives, err := filepath.Glob("testdata/released/*/functions.tzst")
	if err != nil || len(archives) == 0 {
		t.Fatal(archives, err)
	}
	for _, archive := range archives {
		releases = append(releases, filepath.Base(filepath.Dir(archive)))
	}
	return releases
}

// TestReleasedBuild runs the functions that releases have compiled, without building them again.
func TestReleasedBuild(t *testing.T) {
	if runtime.GOARCH != "amd64" {
		t.Skip("needs amd64, for which the releases have built the function")
	}
	for _, release := range withFunctions(t) {
		t.Run(release, func(t *testing.T) {
			n := startNode(t, "--allow-run-files")
			n.deployReleased(release, "built")

			n.write("inbox/a", "12345")
			n.expect("inbox/a.length", "5\n")
		})
	}
}

// TestReleasedWrapper runs the functions that releases have written around a shell script.
func TestReleasedWrapper(t *testing.T) {
	for _, release := range withFunctions(t) {
		t.Run(release, func(t *testing.T) {
			n := startNode(t, "--allow-run", "bash")
			n.deployReleased(release, "words")

			n.write("essays/a", "one two three\n")
			n.expect("lengths/a.txt", "3\n")
		})
	}
}

// deployReleased copies one of the functions that a release has made into /triggers.
func (n *testNode) deployReleased(release, name string) {
	n.t.Helper()
	unpack(n.t, "testdata/released/"+release+"/functions.tzst", n.dir)
	n.script("cp -r %s mnt/triggers/", name)
	n.ok("function", "wait")

	f := n.triggers()[name]
	if f.Version == "" || f.Refused != "" {
		n.t.Fatalf("%s is not live: %+v", name, f)
	}
}
