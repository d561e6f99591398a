// Package run executes one attempt of a call on one node, and commits its changes.
//
// A Runner runs the function in a worker, inside an optimistic transaction, and returns a CallEnd
// (callend.go). The dispatcher decides what follows. remoteserve.go has the protocol by which the
// leader uses the Runner of another node, and grants.go says what a node must offer to a function.
//
// A Runner touches the files, the workers and the network. It acknowledges the events of a call
// that commits, and makes no other change to the queue.
package run
