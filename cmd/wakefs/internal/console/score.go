package console

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// A diskScore explains the score of a disk.
type diskScore struct{ admin.Explained }

// scoreTerms has the formulas of chunks/conscience in words: what lowers a term, and by how much.
var scoreTerms = map[string]struct{ cause, rule string }{
	admin.TermWorks:    {"it serves no requests", "All or nothing"},
	admin.TermSpace:    {"of the space that is in use", "The share that is free"},
	admin.TermIdle:     {"its node's processors are busy", "A quarter if none is idle"},
	admin.TermLatency:  {"of the time that its writes take", "Half at 100 ms"},
	admin.TermQueue:    {"requests are waiting for it", "Half at 64 requests"},
	admin.TermErrors:   {"requests are failing", "Half at 2 %"},
	admin.TermSilence:  {"its node has not reported", "Falls while heartbeats are overdue"},
	admin.TermRecovery: {"it was lower a moment ago", "A score drops at once, and rises slowly"},
}

// Rule says how a term follows from its measurement.
func (diskScore) Rule(term string) string { return scoreTerms[term].rule }

// Why names the term that lowers the score most.
func (d diskScore) Why() string {
	if len(d.Terms) == 0 {
		return ""
	}
	least := slices.MinFunc(d.Terms, func(a, b admin.Term) int {
		return cmp.Compare(a.Worth, b.Worth)
	})
	if least.Worth >= 0.9 {
		return "Nothing lowers its score much."
	}
	cause := cmp.Or(scoreTerms[least.Term].cause, "of the term "+least.Term) // of a later release
	return fmt.Sprintf("It scores %.0f of 100, mostly because %s.", d.Score, cause)
}
