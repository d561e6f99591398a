// Command wakefs is the one binary of wakefs. It runs a node or a mount, and has the commands that
// inspect and control them.
//
// A node without a terminal ignores SIGHUP. Installing the package also restarts the servers of
// root's mounts from /etc/fstab, if they have a keeper. In a container with --uidmap, only that
// container sees the files, and a container that is killed leaves a stale mount until its next
// start.
package main

import "github.com/wakefs/wakefs/cmd/wakefs/internal/cli"

func main() { cli.Main() }
