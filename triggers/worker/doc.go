// Package worker runs trigger scripts, each in a sandboxed process that can reach only its node.
//
// A [Pool] starts a worker by re-executing its own binary, which must call [Main] first thing in
// main. The worker drops every privilege that it does not need (see [Pool.Layers]). It then loads
// one script, which package engine starts, and runs it for one invocation at a time. It talks to
// its node over a single socket. The node treats every frame from a worker as untrusted and does
// its own accounting. It kills a worker that exceeds a budget, violates the protocol, panics or
// leaks a goroutine. Scripts arrive compiled, as a [script.Program], and see the file system
// through the [Host] passed to [Pool.Invoke].
//
// A compiled function takes the place of the interpreter, once the worker is in its sandbox
// (compiled.go, exec.go). Package protocol has the frames, and package guest the worker's half.
//
// # Sandbox
//
//   - no_new_privs, rlimits and a seccomp filter always apply.
//   - Landlock applies unless the binary uses cgo.
//   - Network, PID, mount and IPC namespaces and an empty root directory apply if the node runs as
//     root or user namespaces are permitted.
//   - Each worker has its own user ID if the node runs as root.
//   - A compiled function starts only with an empty root, and is stopped between calls. That root
//     has /dev/urandom, so its filter lets it open files, for reading only.
//
// The node polls CPU time, wall time and memory every 10 ms, and counts bytes and operations on
// every call. It polls less often while all calls sleep far from their limits. RLIMIT_DATA also
// limits memory, so that a huge allocation fails at once.
//
// # Locks
//
// Of Pool.mu, monitor.mu and process.mu, only process.mu is taken while another is held.
package worker
