//go:build kubernetes

package kubetest

import (
	"os"
	"strings"
	"testing"
)

const gib = 1 << 30

// TestLifeOfAVolume follows a claim from the installation to its deletion. One pod writes to it all
// the while, and must see no error.
func TestLifeOfAVolume(t *testing.T) {
	scratch := os.Getenv(scratchVariable)
	if scratch == "" {
		rerunInNamespaces(t)
		return
	}
	prepareMachine(t, scratch)
	startKubernetes(t)
	importImages(t)

	t.Log("installing three nodes and the driver")
	installNodes(t)
	installDriver(t)
	register(t)

	t.Log("starting a pod with a claim")
	sh(t, "kubectl apply -f testdata/claim.yaml")
	volume := provision(t, gib)
	startPod(t, "writer")
	awaitSize(t, gib)
	awaitWrites(t)

	killEachPart(t)
	upgradeEachPart(t)

	t.Log("restarting all nodes at once, with new addresses")
	sh(t, "kubectl -n wakefs delete pods --all")
	awaitNodes(t)
	awaitWrites(t)

	t.Log("enlarging the claim")
	sh(t, "kubectl patch pvc shared -p 'spec: {resources: {requests: {storage: 2Gi}}}'")
	resize(t, volume, 2*gib)
	awaitSize(t, 2*gib)

	wakeFunction(t, volume)
	verifyRecords(t, volume)

	t.Log("deleting the claim")
	sh(t, "kubectl delete pod/writer pod/reader pvc/shared")
	await(t, "! grep %s /proc/mounts", volume)
	reclaim(t, volume)
	if left := sh(t, "ls -A /var/lib/wakefs-csi/mnt/fs/volumes"); left != "" {
		t.Errorf("/volumes still has %s", left)
	}
}

func killEachPart(t *testing.T) {
	for _, container := range []string{"driver", "controller", "mount", "mount", "mount"} {
		t.Log("killing the", container)
		kill(t, container)
		awaitWrites(t)
	}

	t.Log("killing the keeper, and then the mount")
	kill(t, "keeper")
	await(t, "ls -l /proc/%d/fd | grep memfd", processOf(t, "keeper"))
	kill(t, "mount")
	awaitWrites(t)
}

func upgradeEachPart(t *testing.T) {
	t.Log("upgrading the nodes")
	upgrade(t, "nodes")
	sh(t, "%s test ! -e /upgraded", inNode)
	replaceNodes(t)
	awaitNodes(t)
	sh(t, "%s test -e /upgraded", inNode)
	awaitWrites(t)

	t.Log("upgrading the mount and the driver")
	keeper := processOf(t, "keeper")
	upgrade(t, "driver")
	awaitDriver(t)
	for _, container := range []string{"mount", "driver", "controller"} {
		await(t, "kubectl -n wakefs-csi get pods -l app=wakefs-%s -o name | wc -l | grep -x 1", container)
		sh(t, "test -e %s", fileOf(t, container, "/upgraded"))
	}
	if processOf(t, "keeper") != keeper {
		t.Error("the upgrade restarted the keeper")
	}
	awaitWrites(t)
}

// wakeFunction saves a file in one pod, and reads a function's result in another, read-only one.
func wakeFunction(t *testing.T, volume string) {
	t.Log("waking a function")
	sh(t, "kubectl exec writer -- mkdir inbox")
	sh(t, "%s function install checksum --yes --set In=/volumes/%s/inbox", wakefs, volume)
	sh(t, "kubectl exec writer -- cp /bin/busybox inbox")
	startPod(t, "reader")
	want := sh(t, "cd /bin && sha256sum busybox")
	await(t, "kubectl exec reader -- cat inbox/SHA256SUMS | grep -Fx '%s'", want)

	_, err := try("kubectl exec reader -- touch file")
	if err == nil || !strings.Contains(err.Error(), "Read-only file system") {
		t.Errorf("writing to a read-only volume: %v", err)
	}
}

func startPod(t *testing.T, name string) {
	sh(t, "kubectl apply -f testdata/%s.yaml", name)
	await(t, "kubectl wait pod/%s --for condition=Ready", name)
}

// awaitSize waits until df in the writer's pod shows a size.
func awaitSize(t *testing.T, bytes int64) {
	await(t, "kubectl exec writer -- df -Pk /shared | awk '{print $2}' | tee /dev/stderr | grep -x %d", bytes/1024)
}
