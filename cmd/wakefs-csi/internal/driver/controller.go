package driver

import (
	"cmp"
	"context"
	"math"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// controller implements csi.ControllerServer.
type controller struct {
	csi.UnimplementedControllerServer
	volumes volumes
	quotas  quotas
	pending pending // volume IDs
}

func (*controller) ControllerGetCapabilities(
	context.Context, *csi.ControllerGetCapabilitiesRequest,
) (*csi.ControllerGetCapabilitiesResponse, error) {
	create := &csi.ControllerServiceCapability_RPC{Type: csi.ControllerServiceCapability_RPC_CREATE_DELETE_VOLUME}
	expand := &csi.ControllerServiceCapability_RPC{Type: csi.ControllerServiceCapability_RPC_EXPAND_VOLUME}
	return &csi.ControllerGetCapabilitiesResponse{Capabilities: []*csi.ControllerServiceCapability{
		{Type: &csi.ControllerServiceCapability_Rpc{Rpc: create}},
		{Type: &csi.ControllerServiceCapability_Rpc{Rpc: expand}},
	}}, nil
}

// CreateVolume makes the directory and then its quota. A directory without one is taken to be from
// an interrupted call.
func (c *controller) CreateVolume(ctx context.Context, q *csi.CreateVolumeRequest) (*csi.CreateVolumeResponse, error) {
	id, wanted := q.GetName(), q.GetCapacityRange()
	err := cmp.Or(checkID(id), checkRange(wanted), checkCapabilities(q.GetVolumeCapabilities()),
		checkParameters(q.GetParameters()), checkParameters(q.GetMutableParameters()))
	if err != nil {
		return nil, err
	}
	if q.GetVolumeContentSource() != nil {
		return nil, invalid("the volume %s cannot begin as a copy: leave out dataSource", id)
	}
	if err := c.pending.begin(id); err != nil {
		return nil, err
	}
	defer c.pending.end(id)
	size, exists, err := c.quotas.get(ctx, c.volumes.path(id))
	if err != nil {
		return nil, err
	}
	if exists && (tooSmall(size, wanted) || tooLarge(size, wanted)) {
		return nil, status.Errorf(codes.AlreadyExists, "the volume %s exists with another size; choose another name", id)
	}
	if !exists {
		size = sizeFor(wanted)
		if err := c.volumes.create(id); err != nil {
			return nil, err
		}
		if err := c.quotas.set(ctx, c.volumes.path(id), size); err != nil {
			return nil, err
		}
	}
	return &csi.CreateVolumeResponse{Volume: &csi.Volume{VolumeId: id, CapacityBytes: size}}, nil
}

// DeleteVolume goes on after the caller's timeout, since a large tree takes longer.
func (c *controller) DeleteVolume(_ context.Context, q *csi.DeleteVolumeRequest) (*csi.DeleteVolumeResponse, error) {
	id := q.GetVolumeId()
	if err := checkID(id); err != nil {
		return nil, err
	}
	if err := c.pending.begin(id); err != nil {
		return nil, err
	}
	defer c.pending.end(id)
	return &csi.DeleteVolumeResponse{}, c.volumes.remove(id)
}

// ControllerExpandVolume raises the quota. It never lowers one, nor limits an unlimited volume.
func (c *controller) ControllerExpandVolume(
	ctx context.Context, q *csi.ControllerExpandVolumeRequest,
) (*csi.ControllerExpandVolumeResponse, error) {
	id, wanted := q.GetVolumeId(), q.GetCapacityRange()
	if err := cmp.Or(checkID(id), checkRange(wanted)); err != nil {
		return nil, err
	}
	if sizeFor(wanted) == 0 {
		return nil, invalid("the new size of the volume %s is missing", id)
	}
	if err := c.pending.begin(id); err != nil {
		return nil, err
	}
	defer c.pending.end(id)
	if err := c.volumes.check(id); err != nil {
		return nil, err
	}
	size, _, err := c.quotas.get(ctx, c.volumes.path(id))
	if err != nil {
		return nil, err
	}
	if tooSmall(size, wanted) {
		size = sizeFor(wanted)
		if err := c.quotas.set(ctx, c.volumes.path(id), size); err != nil {
			return nil, err
		}
	}
	return &csi.ControllerExpandVolumeResponse{CapacityBytes: cmp.Or(size, sizeFor(wanted))}, nil
}

func (c *controller) ValidateVolumeCapabilities(
	_ context.Context, q *csi.ValidateVolumeCapabilitiesRequest,
) (*csi.ValidateVolumeCapabilitiesResponse, error) {
	id, list := q.GetVolumeId(), q.GetVolumeCapabilities()
	if err := checkID(id); err != nil {
		return nil, err
	}
	if len(list) == 0 {
		return nil, errNoCapabilities
	}
	if err := c.volumes.check(id); err != nil {
		return nil, err
	}
	if err := checkCapabilities(list); err != nil {
		return &csi.ValidateVolumeCapabilitiesResponse{Message: status.Convert(err).Message()}, nil
	}
	confirmed := &csi.ValidateVolumeCapabilitiesResponse_Confirmed{VolumeCapabilities: list}
	return &csi.ValidateVolumeCapabilitiesResponse{Confirmed: confirmed}, nil
}

// checkParameters refuses all but those that Kubernetes adds.
func checkParameters(parameters map[string]string) error {
	for name := range parameters {
		if !strings.HasPrefix(name, "csi.storage.k8s.io/") {
			return invalid("the driver has no parameters: remove %q from the storage class", name)
		}
	}
	return nil
}

func checkRange(r *csi.CapacityRange) error {
	least, most := r.GetRequiredBytes(), r.GetLimitBytes()
	if least < 0 || least > bound(most) {
		return invalid("no volume can have from %d to %d bytes: correct the request or the limit", least, most)
	}
	return nil
}

// sizeFor returns the quota for a range, in bytes, or 0 for no limit.
func sizeFor(r *csi.CapacityRange) int64 { return cmp.Or(r.GetRequiredBytes(), r.GetLimitBytes()) }

func tooSmall(size int64, r *csi.CapacityRange) bool { return bound(size) < r.GetRequiredBytes() }
func tooLarge(size int64, r *csi.CapacityRange) bool { return bound(size) > bound(r.GetLimitBytes()) }

// bound makes a limit comparable, where 0 stands for none.
func bound(limit int64) int64 { return cmp.Or(limit, math.MaxInt64) }
