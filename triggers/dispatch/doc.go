// Package dispatch takes invocations from the queue, groups them into calls, finds each a node, and
// acts on how it ends. A cluster has one Dispatcher, on the leader.
//
// # The life of an event
//
// fs.Invocation has the table of the stored states. An event passes these steps:
//
//  1. Queue. The Tx that changes a file stores an invocation for each trigger that matches
//     (meta/internal/state).
//  2. Fetch. A runner reads the new invocations, and offers them to package sched (dispatcher.go).
//  3. Pick. The scheduler chooses the next call: one invocation, or a batch. The call holds the
//     order keys of its events.
//  4. Admit. The call waits for a saved script (saves.go). Package admit then judges each event by
//     the present state of its files: the event runs, waits, is dropped, or becomes a dead letter
//     (admission.go, unfinished.go). It may also wait for another function's event (stages.go).
//  5. Run. This node or another calls the function in an optimistic transaction (remote.go,
//     places.go, package run).
//  6. Commit. If the function has succeeded, that node proposes one Tx with its reads as
//     preconditions, its writes, and an fs.Ack for each event. The run ends with a run.CallEnd.
//  7. Decide. retry.Decide derives what follows from that end and from the call's history
//     (execution.go).
//  8. Apply. Dispatcher.apply proposes the Tx that the decision needs, and writes the log entry
//     (apply.go). A repetition goes back to step 4. Events that wait or are retried go back to the
//     scheduler, and so to step 3 (waits.go). So do the events that a committed call has continued
//     (steps.go) or postponed (postponed.go). waitrank.go reports why they wait.
//
// Invariants:
//
//  1. A call's changes and its acknowledgements are one Tx. The effects of an event on files
//     therefore happen once, however often its function runs.
//  2. An fs.Ack or fs.Fail names the attempt that it ends, and conflicts if that has ended already.
//     Of two runs of one attempt, on any nodes and under any leaders, at most one counts.
//  3. Every run passes step 4: a first attempt, a retry, a step, and a repetition. A call that has
//     not seen the files as they were admitted ends with a conflict.
//  4. The metadata has all that must outlast the leader: the attempts, the stage, the step, and the
//     times for settling and backoff. Waits, priorities and slots are only in memory, and a new
//     leader finds them out again.
//  5. The end of a wait decides nothing. The event is picked, and is judged again.
//  6. Only fs.Fail uses up an attempt. A lost node, a full disk or a missing worker never leads to
//     one, and a conflict only once the call has been repeated too often.
//  7. Each event of a call either leaves the metadata's queue, or goes back to the scheduler. If a
//     Tx of step 8 fails, the events go back, and run again.
//  8. No decision depends on the text of an error. fs.Stage says what kind of failure an event had.
//  9. A call whose effects add up is not repeated for the same content, and a whole version that a
//     function would have consumed is not dropped without a dead letter. The metadata decides both,
//     in the Tx that ends the event (fs.Repetition, fs.StageLost).
//
// The Dispatcher changes the queue, the dead letters and the positions of schedules. It only reads
// registrations, and changes files only through packages run and admit.
//
// Lock order: Dispatcher.mu is a leaf, and is never held during I/O.
//
// The tests here also cover packages run, admit, watch and host where those need a cluster.
package dispatch
