// Command wakefs is the one binary of wakefs. It runs a node or a mount, and has the commands that
// inspect and control them.
package main

import "github.com/wakefs/wakefs/cmd/wakefs/internal/cli"

func main() { cli.Main() }
