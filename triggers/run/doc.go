// Package run executes one attempt of a call on one node, and commits its changes.
//
// A Runner runs the function in a worker, inside an optimistic transaction, and returns a CallEnd
// (callend.go). Package retry decides what follows. One run has four parts:
//
//   - prepare.go builds the host, with its limits and its network scope.
//   - attempt.go invokes the worker, collects the facts, commits, and cleans up.
//   - classify.go derives the CallEnd from the facts. It does no I/O.
//   - explain.go adds advice to a failure, and removes secrets from what the facts say.
//
// remoteserve.go has the protocol by which the leader uses the Runner of another node, and
// grants.go says what a node must offer to a function.
//
// A Runner touches the files, the workers and the network. It acknowledges the events of a call
// that commits, and makes no other change to the queue.
package run
