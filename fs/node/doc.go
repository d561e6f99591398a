// Package node attaches a Go program to a wakefs cluster, so that the program can use the files
// without a mount. The directory example has a program, and what that program uses keeps working in
// later releases. The other names serve `wakefs mount` and `wakefs cp`, and may change.
//
// Package admin, below this one, asks a node about its functions, disks and status. The node itself
// is part of the command, in cmd/wakefs/internal/node.
package node
