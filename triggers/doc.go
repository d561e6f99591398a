// Package triggers deploys functions, runs them for the events of files, and logs the results.
//
// A Deployer makes the scripts in /triggers live: it parses, checks and registers them. The
// metadata queues an invocation for each matching event. A Dispatcher takes invocations from that
// queue and groups them into calls. A Runner executes each call in a sandboxed worker process,
// inside an optimistic transaction (an fs.Speculation), and commits the function's changes together
// with the acknowledgement of its events. A conflict repeats the call. A failure is retried with
// exponential backoff, and ends as a dead letter (run.go). A Log keeps the results and the output.
//
// Every run passes one gate: it waits for a saved script (saves.go), and for whole files
// (admission.go, verdict.go, package internal/gate). What waits is in one table, with its reason,
// until a time or the change feed ends the wait (waits.go). unfinished.go holds the files whose
// writers have broken off.
//
// A cluster has one Dispatcher, on the leader, and a Runner on every node. remote.go is the
// leader's side of a call on another node, and remoteserve.go the protocol and the other side.
// places.go counts the nodes' slots and matches programs to nodes. longcall.go looks after calls
// while they run: their last line of output, early checks for conflicts, and cancellation.
//
// Package internal/sched decides which call runs next and where: fair share, ordering, rate limits
// and batching. Package internal/host is the file system as a call sees it. Package internal/egress
// controls HTTP requests and secrets. Debouncing is done by the metadata; see fs.Trigger.Settle.
//
// Exactly once: the changes of an invocation and its Ack are one Tx, and an Ack of an invocation
// that is no longer waiting fails the Tx. If an invocation runs twice, one of the runs has no
// effect on the files.
//
// Lock order: Dispatcher.mu is a leaf, and is never held during I/O.
//
// A version's source is registered by a Tx, so a rollback only moves a pointer. The Deployer acts
// on a refusal, a missing script (missing.go) or a directory only after 50 ms without a change.
//
// A function whose script is deleted goes on until /triggers has been quiet for 50 ms, since an
// editor may be replacing it. The logs in /triggers/.log lag by up to half a second, and escape
// control characters.
package triggers
