package wait

import (
	"strconv"
	"strings"
)

// FromOlderNode returns the Reason behind a sentence from a node of release 0.7.0 or earlier, which
// sends nothing else. It recognizes those with a path. Nothing else may take a sentence apart.
func FromOlderNode(sentence string) Reason {
	if sentence == "" {
		return Reason{}
	}
	other := Reason{Cause: Other, Detail: sentence}

	at := strings.Index(sentence, `"/`)
	if at < 0 {
		return other
	}
	quoted, err := strconv.QuotedPrefix(sentence[at:])
	if err != nil {
		return other
	}
	path, _ := strconv.Unquote(quoted) // QuotedPrefix has checked it
	before, after := sentence[:at], sentence[at+len(quoted):]

	detail, unfinished := strings.CutPrefix(after, " is written again, which is unfinished: ")
	switch {
	case before == "it waits for " && after == " to arrive":
		return Reason{Cause: MissingFile, Path: path}
	case before == "it waits until " && after == " is closed":
		return Reason{Cause: OpenFile, Path: path}
	case before == "it waits until " && unfinished:
		return Reason{Cause: UnfinishedFile, Path: path, Detail: detail}
	case before == "" && after == " is in use on a mount; the call waits until that has closed or unlocked it":
		return Reason{Cause: Lock, Path: path}
	}
	return other
}
