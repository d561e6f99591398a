// Package triggers deploys functions, runs them for the events of files, and logs the results.
//
// A Deployer makes the scripts in /triggers live: it parses, checks and registers them. The
// metadata queues an invocation for each matching event. A Dispatcher takes invocations from that
// queue and groups them into calls. A Runner executes each call in a sandboxed worker process,
// inside an optimistic transaction (an fs.Speculation), and commits the function's changes together
// with the acknowledgement of its events. A conflict repeats the call. A failure is retried with
// exponential backoff, and ends as a dead letter. A Log keeps the results and the output. A cluster
// has one Dispatcher, on the leader, and a Runner on every node.
//
// This package has only the names. The code, and the full comment of each name, is in these
// packages below internal, each of which imports only later ones:
//
//	deploy    Deployer, Publisher, and the rules for saved scripts
//	dispatch  Dispatcher: the queue, waits, schedules, and other nodes
//	watch     Watches
//	admit     the rules for an event: it runs, waits for a file, or is obsolete
//	run       Runner: one attempt and its commit
//	calllog   Log, Entry and Journal
//	registry  what the metadata holds about a function
//	wait      why an event waits, and the sentences for that
//
// Package internal/sched decides which call runs next and where: fair share, ordering, rate limits
// and batching. Package internal/host is the file system as a call sees it. Package internal/egress
// controls HTTP requests and secrets. Debouncing is done by the metadata; see fs.Trigger.Settle.
//
// Exactly once: the changes of an invocation and its Ack are one Tx, and an Ack of an invocation
// that is no longer waiting fails the Tx. If an invocation runs twice, one of the runs has no
// effect on the files.
//
// The logs in /triggers/.log lag by up to half a second, and escape control characters.
package triggers
