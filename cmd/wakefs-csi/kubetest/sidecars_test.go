//go:build kubernetes

package kubetest

import (
	"context"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/wakefs/wakefs/fs/testkit"
)

// asSidecar is kubectl with the rights of rbac.yaml.
const asSidecar = "kubectl --as system:serviceaccount:wakefs-csi:controller"

var readWriteMany = &csi.VolumeCapability{
	AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{}},
	AccessMode: &csi.VolumeCapability_AccessMode{Mode: csi.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER},
}

// dial connects to the socket that a sidecar would use.
func dial(t *testing.T, sidecar string) *grpc.ClientConn {
	socket := fileOf(t, sidecar, flagOf(t, sidecar, "--csi-address"))
	conn, err := grpc.NewClient("unix://"+socket, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(t, err)
	t.Cleanup(func() { must(t, conn.Close()) })
	return conn
}

// call repeats a request until it succeeds, as the sidecars do.
func call[Request, Response any](
	t *testing.T, method func(context.Context, Request, ...grpc.CallOption) (Response, error), request Request,
) (response Response) {
	t.Helper()
	testkit.Eventually(t, "the driver accepts a request", func() (err error) {
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
		defer cancel()
		response, err = method(ctx, request)
		return err
	})
	return response
}

// provision does the provisioner's work for the claim "shared", and returns the volume's name.
func provision(t *testing.T, bytes int64) string {
	uid := sh(t, "%s get pvc shared -o jsonpath={.metadata.uid}", asSidecar)
	driver := sh(t, "%s get storageclass wakefs -o jsonpath={.provisioner}", asSidecar)
	name := "pvc-" + uid
	controller := csi.NewControllerClient(dial(t, "provisioner"))
	created := call(t, controller.CreateVolume, &csi.CreateVolumeRequest{
		Name:               name,
		CapacityRange:      &csi.CapacityRange{RequiredBytes: bytes},
		VolumeCapabilities: []*csi.VolumeCapability{readWriteMany},
	})
	sh(t, "%s create -f %s", asSidecar, volumeManifest(t, name, object{
		"storageClassName": "wakefs",
		"accessModes":      []string{"ReadWriteMany"},
		"capacity":         object{"storage": created.Volume.CapacityBytes},
		"claimRef":         object{"namespace": "default", "name": "shared", "uid": uid},
		"csi":              object{"driver": driver, "volumeHandle": created.Volume.VolumeId},
	}))
	return name
}

// resize does the resizer's work for the claim "shared".
func resize(t *testing.T, volume string, bytes int64) {
	controller := csi.NewControllerClient(dial(t, "resizer"))
	expanded := call(t, controller.ControllerExpandVolume, &csi.ControllerExpandVolumeRequest{
		VolumeId:         volume,
		CapacityRange:    &csi.CapacityRange{RequiredBytes: bytes},
		VolumeCapability: readWriteMany,
	})
	size := expanded.CapacityBytes
	sh(t, "%s patch pv %s -p 'spec: {capacity: {storage: %d}}'", asSidecar, volume, size)
	sh(t, "%s auth can-i patch pvc --subresource status", asSidecar)
}

// reclaim does the provisioner's work for a volume whose claim was deleted.
func reclaim(t *testing.T, volume string) {
	controller := csi.NewControllerClient(dial(t, "provisioner"))
	call(t, controller.DeleteVolume, &csi.DeleteVolumeRequest{VolumeId: volume})
	sh(t, "%s delete pv %s", asSidecar, volume)
}
