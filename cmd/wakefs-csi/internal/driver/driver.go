// Package driver implements the services of the Container Storage Interface on a wakefs mount,
// which another process provides.
//
// A volume is a directory with a quota, and its ID is the directory's name. The controller service
// makes and removes directories through the mount, and asks a wakefs node to set their quotas. The
// node service publishes a volume as a bind mount. There is no attaching and no staging.
//
// The driver has no state and keeps nothing open in the mount. It can be killed at any point: the
// caller repeats the call, which completes what is missing.
package driver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
)

// Config configures a driver. It needs NodeID, Cluster or both.
type Config struct {
	Endpoint string // the path of the socket, with or without unix://
	Mount    string // the mount point of wakefs
	Volumes  string // the directory of the volumes, from the root of wakefs
	NodeID   string // this machine's name; empty for no node service
	Cluster  string // a wakefs node's host:port; empty for no controller service
	State    string // the directory with the mount's credentials
}

// Validate returns an error that names the flag to correct.
func (c *Config) Validate() error {
	_, _, badAddress := net.SplitHostPort(c.Cluster)
	switch {
	case c.socket() == "" || strings.Contains(c.socket(), "://"):
		return fmt.Errorf("--endpoint %q: need a socket, such as unix:///csi/csi.sock", c.Endpoint)
	case c.Mount == "":
		return errors.New("--mount is missing: give the folder where wakefs is mounted")
	case !path.IsAbs(c.Volumes) || path.Clean(c.Volumes) == "/":
		return fmt.Errorf("--volumes %q: need a folder below the root of wakefs, such as /volumes", c.Volumes)
	case c.NodeID == "" && c.Cluster == "":
		return errors.New("there is nothing to serve: give --node-id, --cluster or both")
	case c.Cluster != "" && badAddress != nil:
		return fmt.Errorf("--cluster %q: need the HOST:PORT where a wakefs node listens", c.Cluster)
	}
	return nil
}

func (c *Config) socket() string { return strings.TrimPrefix(c.Endpoint, "unix://") }

// Serve serves calls until ctx ends. It does not wait for running calls, which a paused mount may
// block. It clears the process's umask, so that one mkdir gives a volume its mode.
func Serve(ctx context.Context, cfg Config, log *slog.Logger) error {
	l, err := listen(cfg.socket())
	if err != nil {
		return fmt.Errorf("cannot serve --endpoint: %w", err)
	}
	unix.Umask(0)
	v := volumes{mount: cfg.Mount, dir: path.Clean(cfg.Volumes)}
	server := grpc.NewServer(grpc.UnaryInterceptor(reportErrors(log)))
	csi.RegisterIdentityServer(server, &identity{})
	if cfg.Cluster != "" {
		csi.RegisterControllerServer(server, &controller{volumes: v, quotas: quotas{addr: cfg.Cluster, state: cfg.State}})
	}
	if cfg.NodeID != "" {
		csi.RegisterNodeServer(server, &node{volumes: v, id: cfg.NodeID})
	}
	stop := context.AfterFunc(ctx, server.Stop)
	defer stop()
	log.Info("serving", "driver", driverName, "endpoint", cfg.Endpoint)
	if err := server.Serve(l); !errors.Is(err, grpc.ErrServerStopped) {
		return err
	}
	return nil
}

// listen replaces the socket of an earlier driver. The new one is not removed at the end, when the
// name may already belong to the next driver.
func listen(socket string) (net.Listener, error) {
	if info, err := os.Lstat(socket); err == nil && info.Mode().Type() == os.ModeSocket {
		if err := os.Remove(socket); err != nil {
			return nil, err
		}
	}
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket})
	if err != nil {
		return nil, err
	}
	l.SetUnlinkOnClose(false)
	return l, nil
}
