//go:build kubernetes

package kubetest

import (
	"fmt"
	"os"
	"testing"
)

// The prefixes of commands that run in the first node's container.
const (
	inNode = "kubectl -n wakefs exec wakefs-0 --"
	wakefs = inNode + " wakefs"
)

// installNodes starts the StatefulSet as docs/KUBERNETES.md says.
func installNodes(t *testing.T) {
	// The nodes refuse to share a machine that has this label.
	sh(t, "kubectl label node machine kubernetes.io/hostname-")
	for i := range 6 {
		name := fmt.Sprintf("local-%d", i)
		sh(t, "kubectl create -f %s", volumeManifest(t, name, object{
			"accessModes": []string{"ReadWriteOnce"},
			"capacity":    object{"storage": "100Gi"},
			"hostPath":    object{"path": "/var/lib/" + name, "type": "DirectoryOrCreate"},
		}))
	}
	sh(t, "kubectl apply -k ../deploy/nodes")
	await(t, "kubectl -n wakefs wait pod/wakefs-0 --for condition=Ready")
	sh(t, `kubectl -n wakefs create secret generic tokens \
		--from-file wakefs-1=<(%[1]s token add --role node) \
		--from-file wakefs-2=<(%[1]s token add --role node)`, wakefs)
	awaitNodes(t)
}

// awaitNodes waits until the StatefulSet is up to date, and is a healthy cluster of three voters.
func awaitNodes(t *testing.T) {
	await(t, "kubectl -n wakefs get statefulset/wakefs -o jsonpath='{.status.updatedReplicas} {.status.readyReplicas}' | grep -x '3 3'")
	await(t, "%s node list | grep -cwE 'leads|votes' | grep -x 3", wakefs)
	await(t, "%s status | tee /dev/stderr | grep ^healthy", wakefs)
}

// replaceNodes restarts the nodes as docs/KUBERNETES.md says.
func replaceNodes(t *testing.T) {
	const healthy = "kubectl -n wakefs exec %s -- wakefs status | grep -x healthy"
	for _, pod := range []string{"wakefs-2", "wakefs-1", "wakefs-0"} {
		await(t, healthy, pod)
		sh(t, "kubectl -n wakefs delete pod %s", pod)
		await(t, healthy, pod)
	}
}

// installDriver starts the driver as docs/KUBERNETES.md says.
func installDriver(t *testing.T) {
	sh(t, "kubectl apply -k ../deploy/driver")
	sh(t, `kubectl -n wakefs-csi create secret generic cluster \
		--from-literal address=wakefs-0.nodes.wakefs.svc:7400 \
		--from-file token=<(%s token add --all-files --reusable --quotas)`, wakefs)
	awaitDriver(t)
}

// awaitDriver waits until all parts of the driver that update by themselves are up to date.
func awaitDriver(t *testing.T) {
	await(t, "kubectl -n wakefs-csi rollout status daemonset/mount daemonset/driver deployment/controller")
}

// upgrade applies a directory of ../deploy with the next image.
func upgrade(t *testing.T, name string) {
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS("../deploy/"+name)))
	sh(t, "sed -i 's/newTag: dev/newTag: next/' %s/kustomization.yaml", dir)
	sh(t, "kubectl apply -k %s", dir)
}

// volumeManifest returns a file that describes a PersistentVolume.
func volumeManifest(t *testing.T, name string, spec object) string {
	file := t.TempDir() + "/volume.json"
	writeJSON(t, file, object{
		"apiVersion": "v1",
		"kind":       "PersistentVolume",
		"metadata":   object{"name": name},
		"spec":       spec,
	})
	return file
}
