package wording

import (
	"strings"
)

// A counterpart is what to do in the console instead of a command or a flag.
type counterpart struct {
	mention string
	advice  string // empty if only a shell can do it
	forAll  bool   // else only an administrator can follow it
}

const anyCommand = "`wakefs "

// counterparts are tried in this order.
var counterparts = []counterpart{
	{"`wakefs function upgrade`", "choose another name, or upgrade it on its page", true},
	{"`wakefs function list`", "see Functions", true},
	{"`wakefs function diff ", "read its source, and save that in the editor if you trust it", true},
	{
		"--again needs",
		"running the events again needs another live version: save a corrected script, " +
			"or make an earlier version live", true,
	},
	{" --allow-wider", "agree to that in the review", true},
	{" --force", "install the sample under another name, or change the function in the editor", true},
	{"`wakefs function ", "see the function's page", true},
	{"`wakefs history on`", "turn it on under History", false},
	{"`wakefs snapshot list`", "History lists the snapshots", false},
	{"`wakefs quota ", "see the quotas under History", false},
	{"`wakefs s3 key list`", "reload the page to see the present keys", true},
	{"`wakefs node list`", "see Cluster", false},
	{"`wakefs node drain ", "drain it first", false},
	{"`wakefs token add ", "add a node under Cluster first, or stop draining another", false},
	{" --lose-files", "if they are gone for good, `wakefs node remove NODE --lost --lose-files` " +
		"gives those files up", false},
	{" --endpoint", "start it with `wakefs up --s3 ADDRESS`", false},
	{"`wakefs up ", "", false},
	{"`wakefs status`", "Overview says what to do", false},
	{anyCommand, "", false},
}

// Advice returns a message in which the clauses about commands and flags are replaced by what the
// reader can do in the console.
func Advice(message string, admin bool) string {
	var found *counterpart
	first := len(message)
	for i, c := range counterparts {
		if at := strings.Index(message, c.mention); at >= 0 {
			first = min(first, at+1)
			if found == nil {
				found = &counterparts[i]
			}
		}
	}
	if found == nil || admin && found.advice == "" {
		return message
	}
	advice := found.advice
	if !admin && !found.forAll {
		advice = askAdmin
	}
	if facts := message[:clauseStart(message[:first])]; facts != "" {
		return facts + "; " + advice
	}
	return advice
}

// clauseStart returns where the last clause of a text begins, with its punctuation.
func clauseStart(text string) (at int) {
	for _, mark := range []string{"; ", ": ", ". "} {
		at = max(at, strings.LastIndex(text, mark))
	}
	// A clause that is no advice may end with an alternative that names a command.
	isFirstClause := !strings.Contains(text[:at], " ") // at most a function's name precedes it
	if or := strings.LastIndex(text, ", or "); isFirstClause && or > at {
		return or
	}
	return at
}
