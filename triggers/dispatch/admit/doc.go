// Package admit decides whether an event may run now, must wait for a file, or is obsolete.
//
// The dispatcher and the watches each hold a Judge, and act on its Verdict. A Judge reads files and
// the queue. Its only change is to remove the mark of an unfinished file that a person has
// released.
package admit
