// Package sandboxinit is the init process of a program's sandbox; package command has the design,
// and starts it. It takes over in an init function. So that this comes early, the package imports
// little, and nothing below net: most of the binary's initializers then never run.
//
//   - protocol.go: what it exchanges with the node
//   - init.go: its start, and running a job; leftovers.go, discarded.go: what a job leaves
//   - rootdir.go, machine.go, home.go, network.go: building the sandbox
//   - image.go, container*.go: a container; oneuser.go: one that lacks a range of IDs
//   - confine.go, seccomp*.go: dropping its privileges; chown.go: owners in a user namespace
//   - supervisor.go: the system calls that it answers; memory.go: the budget in sysinfo(2)
//   - processes.go, threads.go, descriptors.go, sockets.go: what the kernel says about processes
//   - servers.go: which processes of a container are idle servers
//   - watched.go: the mounts by which the node notices refused writes and missing programs
//   - residue.go: the check between two jobs; warm.go, warm.py: forking Python
package sandboxinit
