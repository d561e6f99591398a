package driver

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
)

// These are parts of admin.QuotaRequest and admin.Quota, whose package would link the runtime of
// functions into the driver.
type (
	quotaRequest struct {
		Path     []byte `json:"path"`
		MaxBytes *int64 `json:"max_bytes,omitempty"`
	}
	quota struct {
		Path     string `json:"path"`
		MaxBytes int64  `json:"max_bytes"`
	}
)

// nodeTimeout limits the wait for a connection to one node, and is how long a node may be silent
// before it is pinged.
const nodeTimeout = 3 * time.Second

// quotas reads and sets quotas with the mount's credentials. It loads those for each call, because
// the mount may obtain or replace them while the driver runs.
type quotas struct {
	addr  string // a node's host:port
	state string // the directory of the credentials
}

// get returns a directory's own limit in bytes, where 0 is none, and whether it has a quota.
func (c quotas) get(ctx context.Context, dir string) (limit int64, found bool, err error) {
	nearestFirst, err := c.call(ctx, quotaRequest{Path: []byte(dir)})
	if kind := fs.KindOf(err); kind == fs.KindNotFound || kind == fs.KindNotDir {
		return 0, false, nil
	}
	if err != nil || len(nearestFirst) == 0 || nearestFirst[0].Path != dir {
		return 0, false, err
	}
	return nearestFirst[0].MaxBytes, true, nil
}

// set sets a directory's limit in bytes, and keeps its limit on files.
func (c quotas) set(ctx context.Context, dir string, limit int64) error {
	_, err := c.call(ctx, quotaRequest{Path: []byte(dir), MaxBytes: &limit})
	return err
}

// call sends q to the first node that is available.
func (c quotas) call(ctx context.Context, q quotaRequest) (list []quota, err error) {
	id, err := trust.Known(ctx, c.state, c.addr)
	if fs.KindOf(err) == fs.KindPermission {
		return nil, status.Errorf(codes.Unavailable,
			"%s has no credentials for %s; start `wakefs mount` with a token and the same --state", c.state, c.addr)
	}
	if err != nil {
		return nil, err
	}
	others, _ := id.Addresses()
	for _, addr := range append([]string{c.addr}, others...) {
		if list, err = callNode(ctx, id, addr, q); fs.KindOf(err) != fs.KindUnavailable {
			break
		}
	}
	if kind := fs.KindOf(err); kind == fs.KindPermission || kind == fs.KindReadOnly {
		return nil, status.Errorf(codes.PermissionDenied,
			"cannot set the quota of %s: %v; the mount needs a token from `wakefs token add --all-files --reusable --quotas`", q.Path, err)
	}
	return list, err
}

func callNode(ctx context.Context, id *trust.Identity, addr string, q quotaRequest) (list []quota, err error) {
	request, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	client := wire.NewAdmin(wire.ClientOptions{Dial: id.Dial, DialTimeout: nodeTimeout, Ping: nodeTimeout}, addr)
	defer client.Close()
	response, err := client.Call(ctx, wire.Quotas, request)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(response, &list); err != nil {
		return nil, fmt.Errorf("cannot decode the quotas from %s: %w", addr, err)
	}
	return list, nil
}
