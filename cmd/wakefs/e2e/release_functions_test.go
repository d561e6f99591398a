package e2e

import (
	"runtime"
	"testing"
)

// TestReleasedBuild runs a function that release 0.6.0 has compiled, without building it again.
func TestReleasedBuild(t *testing.T) {
	if runtime.GOARCH != "amd64" {
		t.Skip("needs amd64, for which the release has built the function")
	}
	n := startNode(t, "--allow-run-files")
	n.deployReleased("built")

	n.write("inbox/a", "12345")
	n.expect("inbox/a.length", "5\n")
}

// TestReleasedWrapper runs a function that release 0.6.0 has written around a shell script.
func TestReleasedWrapper(t *testing.T) {
	n := startNode(t, "--allow-run", "bash")
	n.deployReleased("words")

	n.write("essays/a", "one two three\n")
	n.expect("lengths/a.txt", "3\n")
}

// deployReleased copies one of the functions that release 0.6.0 has made into /triggers.
func (n *testNode) deployReleased(name string) {
	n.t.Helper()
	unpack(n.t, "testdata/released/"+beforeReady+"/functions.tzst", n.dir)
	n.script("cp -r %s mnt/triggers/", name)
	n.ok("function", "wait")

	f := n.triggers()[name]
	if f.Version == "" || f.Refused != "" {
		n.t.Fatalf("%s is not live: %+v", name, f)
	}
}
