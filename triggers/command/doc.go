// Package command runs a program of the machine for a function, in a sandbox whose root directory
// is the function's private view of the file system.
//
// The node starts its own binary as the init process of new mount, PID, network, IPC and UTS
// namespaces. That process mounts FUSE as its root and hands the descriptor to the node, mounts
// parts of the machine on top, drops its privileges and starts the program. The node serves the
// mount from the function's Host, so a program can do nothing that its function cannot, and
// what it writes is part of the function's transaction. No other process sees the mount. The kernel
// ends every process of the sandbox with the init process, and that one with the node.
//
//   - policy.go: the programs and paths that the operator allows; missing.go: advice on the others
//   - launcher.go: starting a program; process.go: a running one; streams.go: its input and output
//   - sandbox.go: its sandbox, which package sandboxinit builds; kept.go: one for several programs
//   - keptpaths.go: the machine's files in such a sandbox
//   - container.go: a sandbox whose root is an image, and whose volumes are folders of the view
//   - scope.go, implied.go: which files a program sees
//   - view*.go: the FUSE file system, and the loop that serves it
//   - terminal.go: the terminal of a command line, whose folders package overlay has
//   - volumes.go: the paths at which a command line finds its folders
//   - notes.go, discarded.go, removed.go: hidden and lost files; text.go: the words for them
//   - unpacked.go: code that a command line has made from its input
//   - readonly.go, machinefs.go: the paths of the machine that a command line must not try to write
//   - machinelocks.go: its locks on those
//   - uninstalled.go: the programs that it has tried to start in vain
//   - hanging.go: paths of the machine that do not answer
//   - warmroom.go: the memory of the warm sandboxes that wait
//   - warmturns.go: how many sandboxes a warm script gets; warmsettings.go: when it imports again
//   - usage.go, unnamed.go, cgroup.go: CPU time and memory; scratch.go: a /tmp on a disk
//   - network.go, relay.go: the loopback interface, and connections to the outside
//
// Staging the files instead would need a scratch disk, and would copy a film to read its header.
// Pipes rule out every program that seeks. The view does not use package mount, which would bring
// locks, devices and a commit for each fsync. Memory is sampled, because a limit on the address
// space keeps ffmpeg from loading its libraries.
package command
