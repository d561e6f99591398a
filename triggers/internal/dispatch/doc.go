// Package dispatch takes invocations from the queue, groups them into calls, finds each a node, and
// acts on how it ends. A cluster has one Dispatcher, on the leader.
//
// Every run passes one gate: it waits for a saved script (saves.go), and for whole files
// (admission.go, package admit). What waits is in one table, with its reason, until a time or the
// change feed ends the wait (waits.go). waitrank.go reports the waits. unfinished.go holds the
// files whose writers have broken off.
//
// A conflict repeats the call. A failure is retried with exponential backoff, and ends as a dead
// letter (run.go). remote.go is the leader's side of a call on another node. places.go counts the
// nodes' slots and matches grants to nodes.
//
// The Dispatcher changes the queue, the dead letters and the positions of schedules. It only reads
// registrations, and changes files only through packages run and admit.
//
// Lock order: Dispatcher.mu is a leaf, and is never held during I/O.
//
// The tests here also cover packages run, admit, watch and host where those need a cluster.
package dispatch
