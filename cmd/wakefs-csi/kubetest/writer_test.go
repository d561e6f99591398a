//go:build kubernetes

package kubetest

import (
	"strconv"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// records returns how many records testdata/writer.yaml has written. It fails if the writer has.
func records(t *testing.T) int {
	t.Helper()
	if sh(t, "kubectl get pod writer -o jsonpath={.status.phase}") == "Failed" {
		t.Fatalf("the writer failed:\n%s", sh(t, "kubectl logs writer --tail 5"))
	}
	n, err := strconv.Atoi(sh(t, "kubectl logs writer | wc -l"))
	must(t, err)
	return n
}

// awaitWrites waits until the writer has added some records.
func awaitWrites(t *testing.T) {
	t.Helper()
	target := records(t) + 20
	testkit.Until(t, "the writer goes on", func() bool { return records(t) >= target })
}

// verifyRecords stops the writer, and checks that the volume has each record once, in order. It
// reads through a node, so that no cache of the writer's mount can hide a loss.
func verifyRecords(t *testing.T, volume string) {
	// The container may end before an exec in it returns, so the file is made from outside.
	uid := sh(t, "kubectl get pod writer -o jsonpath={.metadata.uid}")
	sh(t, "touch /var/lib/kubelet/pods/%s/volumes/kubernetes.io~empty-dir/tmp/stop", uid)
	sh(t, "kubectl wait pod/writer --for jsonpath={.status.phase}=Succeeded --timeout %v", testkit.Patience)
	n := records(t)
	sh(t, "%s cp -qrT wakefs:/volumes/%s /copy", wakefs, volume)
	sh(t, "%s cat /copy/open | diff - <(seq %d)", inNode, n)
	sh(t, "%s cat /copy/closed | diff - <(seq %d)", inNode, n)
	sh(t, "%s ls /copy | sed -n 's/^folder-//p' | sort -n | diff - <(seq %d)", inNode, n)
	t.Logf("all %d records are there", n)
}
