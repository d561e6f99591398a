// Command wakefs-csi is the Container Storage Interface driver that gives Kubernetes folders of a
// wakefs mount as volumes. It is a binary of its own because gRPC would add its initializers to the
// start of every node and worker.
//
// The manifests assume that kubelet's folder is /var/lib/kubelet; replace that path in driver.yaml
// if it is not. Only a machine's first mount depends on the node at the Secret's address.
package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/wakefs/wakefs/cmd/wakefs-csi/internal/driver"
)

// The exit codes, as those of wakefs.
const (
	exitFailed = 1
	exitUsage  = 2
)

func main() {
	var cfg driver.Config
	pflag.StringVar(&cfg.Endpoint, "endpoint", "", "the socket to serve, such as unix:///csi/csi.sock")
	pflag.StringVar(&cfg.Mount, "mount", "", "where wakefs is mounted, or will be")
	pflag.StringVar(&cfg.Volumes, "volumes", "/volumes", "the folder of the volumes, from the root of wakefs")
	pflag.StringVar(&cfg.NodeID, "node-id", "", "publish volumes on this machine, which has this name in Kubernetes")
	pflag.StringVar(&cfg.Cluster, "cluster", "", "create, enlarge and delete volumes, with the wakefs node at this HOST:PORT")
	pflag.StringVar(&cfg.State, "state", "/var/lib/wakefs", "the --state of wakefs mount, which has the credentials for --cluster")
	pflag.Parse()
	if pflag.NArg() > 0 {
		exit(exitUsage, fmt.Errorf("unexpected argument %q; see --help", pflag.Arg(0)))
	}
	if err := cfg.Validate(); err != nil {
		exit(exitUsage, err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := driver.Serve(ctx, cfg, slog.New(slog.NewTextHandler(os.Stderr, nil))); err != nil {
		exit(exitFailed, err)
	}
}

func exit(code int, err error) {
	fmt.Fprintln(os.Stderr, "wakefs-csi:", err)
	os.Exit(code)
}
