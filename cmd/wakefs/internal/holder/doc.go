// Package holder keeps track of the processes of `wakefs watch --exec`, so that an event does not
// go to a second command while the first can still act.
//
// A [Family] runs commands, and can await or end all processes that they have started. A [Proof]
// lets a later watch on the same machine establish that the processes of an earlier one have ended,
// if that one was killed or lost its power before it could say so.
package holder
