// Package watch delivers the events of files to programs outside the cluster.
//
// It touches only the registrations of watches, their queues and the notes that name their holders.
// It runs no function, and needs no dispatcher.
//
// A durable watch gives its events to one client, its holder. The hold is a note, so it outlasts
// leaders and restarts. It is no lock of a session, because a silent session loses its locks, and a
// silent machine may still run its command. No timer ends a hold. It ends when the holder releases
// it, when a successor has proof that the holder's processes have ended, or when a person says so.
package watch
