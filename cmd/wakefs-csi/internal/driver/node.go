package driver

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// node implements csi.NodeServer. Its node is a machine of Kubernetes, and not one of wakefs.
type node struct {
	csi.UnimplementedNodeServer
	id      string
	volumes volumes
	pending pending // target paths
}

func (n *node) NodeGetInfo(context.Context, *csi.NodeGetInfoRequest) (*csi.NodeGetInfoResponse, error) {
	return &csi.NodeGetInfoResponse{NodeId: n.id}, nil
}

func (*node) NodeGetCapabilities(context.Context, *csi.NodeGetCapabilitiesRequest) (*csi.NodeGetCapabilitiesResponse, error) {
	stats := &csi.NodeServiceCapability_RPC{Type: csi.NodeServiceCapability_RPC_GET_VOLUME_STATS}
	return &csi.NodeGetCapabilitiesResponse{Capabilities: []*csi.NodeServiceCapability{
		{Type: &csi.NodeServiceCapability_Rpc{Rpc: stats}},
	}}, nil
}

func (n *node) NodePublishVolume(_ context.Context, q *csi.NodePublishVolumeRequest) (*csi.NodePublishVolumeResponse, error) {
	id, target := q.GetVolumeId(), q.GetTargetPath()
	if err := cmp.Or(checkID(id), checkTarget(target)); err != nil {
		return nil, err
	}
	r, err := parseCapability(q.GetVolumeCapability())
	if err != nil {
		return nil, err
	}
	if q.GetReadonly() {
		r |= readOnly
	}
	if err := n.pending.begin(target); err != nil {
		return nil, err
	}
	defer n.pending.end(target)
	volume, err := n.volumes.open(id)
	if err != nil {
		return nil, err
	}
	defer volume.Close()
	return &csi.NodePublishVolumeResponse{}, publish(volume, target, r)
}

// NodeUnpublishVolume does not look for the volume, so that a pod can end while wakefs is down.
func (n *node) NodeUnpublishVolume(_ context.Context, q *csi.NodeUnpublishVolumeRequest) (*csi.NodeUnpublishVolumeResponse, error) {
	target := q.GetTargetPath()
	if q.GetVolumeId() == "" {
		return nil, invalid("the volume's ID is missing")
	}
	if err := checkTarget(target); err != nil {
		return nil, err
	}
	if err := n.pending.begin(target); err != nil {
		return nil, err
	}
	defer n.pending.end(target)
	return &csi.NodeUnpublishVolumeResponse{}, unpublish(target)
}

// NodeGetVolumeStats reports bytes only. Without a limit on files, statfs counts those of all
// volumes.
func (n *node) NodeGetVolumeStats(_ context.Context, q *csi.NodeGetVolumeStatsRequest) (*csi.NodeGetVolumeStatsResponse, error) {
	id, target := q.GetVolumeId(), q.GetVolumePath()
	if err := checkID(id); err != nil {
		return nil, err
	}
	if target == "" {
		return nil, invalid("the path of the volume %s is missing", id)
	}
	volume, err := n.volumes.open(id)
	if err != nil {
		return nil, err
	}
	defer volume.Close()
	source, err := inspect(volume)
	if err != nil {
		return nil, err
	}
	at, err := inspectPath(target)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	if at.inode != source.inode {
		return nil, status.Errorf(codes.NotFound, "the volume %s is not published at %s", id, target)
	}
	usage := &csi.VolumeUsage{Unit: csi.VolumeUsage_BYTES, Total: at.total, Used: at.used, Available: at.available}
	return &csi.NodeGetVolumeStatsResponse{Usage: []*csi.VolumeUsage{usage}}, nil
}

func checkTarget(target string) error {
	if !path.IsAbs(target) {
		return invalid("the target %q is not an absolute path", target)
	}
	return nil
}
