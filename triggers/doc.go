// Package triggers is the top of the packages that deploy functions, run them for the events of
// files, and log the results. The package itself only carries the source that compiled functions
// are built with.
//
// A Deployer makes the scripts in /triggers live: it parses, checks and registers them. The
// metadata queues an invocation for each matching event. A Dispatcher takes invocations from that
// queue and groups them into calls. A Runner executes each call in a sandboxed worker process,
// inside an optimistic transaction (an fs.Speculation), and commits the function's changes together
// with the acknowledgement of its events. A conflict repeats the call. A failure is retried with
// exponential backoff, and ends as a dead letter. A Log keeps the results and the output. A cluster
// has one Dispatcher, on the leader, and a Runner on every node.
//
//	wake      the API of functions
//	script    parses and compiles a Go script
//	deploy    Deployer, Publisher, and the rules for saved scripts
//	dispatch  Dispatcher: the queue, waits, schedules, and other nodes
//	run       Runner: one attempt and its commit
//	worker    the process in which a function runs
//	command   the sandbox of a program or a container
//	calllog   Log and Journal
//	watch     events for programs outside the cluster
//
// Debouncing is done by the metadata; see fs.Trigger.Settle.
//
// Exactly once: the changes of an invocation and its Ack are one Tx, and an Ack of an invocation
// that is no longer waiting fails the Tx. If an invocation runs twice, one of the runs has no
// effect on the files.
//
// The logs in /triggers/.log lag by up to half a second, and escape control characters.
package triggers
