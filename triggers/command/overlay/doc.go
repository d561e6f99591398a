// Package overlay gives a program the folders in which scripts keep logs, counters and databases:
// the one with the function's own files, and for a command line its current folder and its home.
//
// Each has two layers. The lower one is read-only: the function's own files, and the record of its
// terminal. Every other name stands for that name in a directory of a wake.Host, most often in
// wake.Cmd.State. So a file's path in the Host is not the one that the program uses.
//
//   - terminal.go: what the terminal had, and where the program finds it
//   - layers.go: which layer has a name; state.go: the directory of the upper layer
//   - copies.go, gone.go: changes to the lower layer; times.go: its times
//   - claims.go: the data to which no version adds; journal.go: what calls note for later ones
//   - originals.go: the lower layer of a version that is about to be deployed
//   - guards.go: which files a command line may not read; senders.go: which a sender may have made
//   - released.go: the globs of a function whose record has none
//   - refusal.go: why a call fails; package command words it
//
// A Layers serves one run of a program, and is not safe for concurrent use.
package overlay
