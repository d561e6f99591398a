// Package chain keeps the list of functions that led to an event, and tells a cycle from a long
// pipeline.
//
// The metadata turns an event into a dead letter if its stored chain has fs.MaxChain entries. Every
// release must apply that rule alike, so the choice is made here, before a call's Tx is proposed: a
// long chain that is no cycle is stored in fewer entries, with its oldest names joined into one.
package chain

import (
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// separator joins names in one entry. No function has it in its name.
const separator = "/"

// Names returns the functions in a stored chain, oldest first.
func Names(stored []string) []string {
	if len(stored) == 0 || !strings.Contains(stored[0], separator) {
		return stored
	}
	return append(strings.Split(stored[0], separator), stored[1:]...)
}

// Runs returns how often a function is among the names of a chain.
func Runs(names []string, function string) (n int) {
	for _, name := range names {
		if name == function {
			n++
		}
	}
	return n
}

// maxRuns is how many steps a function may take in a long chain, such as fetching a file under a
// temporary name and then renaming it.
const maxRuns = 3

// Extend returns the chain to store with the changes that a function makes for an event with the
// given names. Beyond fs.MaxChain, a chain goes on only through functions that have run fewer than
// maxRuns times in it, so every chain ends.
func Extend(names []string, function string) []string {
	next := append(slices.Clip(names), function)
	if len(next) < fs.MaxChain || Runs(names, function) >= maxRuns {
		return next
	}
	joined := len(next) - (fs.MaxChain - 2)
	return append([]string{strings.Join(next[:joined], separator)}, next[joined:]...)
}
