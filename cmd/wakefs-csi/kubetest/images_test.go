//go:build kubernetes

package kubetest

import (
	"encoding/json"
	"os"
	"runtime"
	"strings"
	"testing"
)

type object = map[string]any

// importImages gives containerd every image that the manifests name, and one to upgrade to.
func importImages(t *testing.T) {
	const root = "/var/lib/image-root"
	sh(t, "mkdir -p %[1]s/bin && cp /bin/busybox %[1]s/bin", root)
	sh(t, "chroot %s /bin/busybox --install -s /bin", root)
	sidecars := strings.Fields(sh(t, "grep -rho 'registry.k8s.io/.*' ../deploy"))
	importImage(t, root, append(sidecars, "localhost/busybox:dev")...)

	sh(t, "cp %[1]s/wakefs %[1]s/wakefs-csi %[2]s/bin", bin, root)
	importImage(t, root, "localhost/wakefs-csi:dev")
	sh(t, "touch %s/upgraded", root)
	importImage(t, root, "localhost/wakefs-csi:next")
}

// importImage imports a directory as an image, in the format of "docker save". Unless a container
// names a command, it ignores its arguments and sleeps.
func importImage(t *testing.T, root string, names ...string) {
	dir := t.TempDir()
	digest := sh(t, "tar -c -C %s . | tee %s/layer.tar | sha256sum | cut -d ' ' -f 1", root, dir)
	writeJSON(t, dir+"/config.json", object{
		"os":           "linux",
		"architecture": runtime.GOARCH,
		"rootfs":       object{"type": "layers", "diff_ids": []string{"sha256:" + digest}},
		"config": object{
			"Env":        []string{"PATH=/bin"},
			"Entrypoint": []string{"sh", "-c", "trap exit TERM; sleep inf & wait", "sh"},
		},
	})
	writeJSON(t, dir+"/manifest.json", []object{
		{"Config": "config.json", "Layers": []string{"layer.tar"}, "RepoTags": names},
	})
	sh(t, "tar -cf %[1]s/image.tar -C %[1]s manifest.json config.json layer.tar", dir)
	sh(t, "ctr images import %s/image.tar", dir)
}

func writeJSON(t *testing.T, file string, value any) {
	data, err := json.Marshal(value)
	must(t, err)
	must(t, os.WriteFile(file, data, 0o644))
}
