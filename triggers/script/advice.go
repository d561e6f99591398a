package script

import "strings"

// isFromCommand reports whether `wakefs function new` has written a script around a command line.
func isFromCommand(text string) bool {
	text = strings.TrimSpace(text)
	lastLine := text[strings.LastIndexByte(text, '\n')+1:]
	return strings.HasPrefix(lastLine, "// As written by wakefs: ") && strings.Contains(text, "c.RunJob(")
}

// Advise returns how to change the function, in its author's terms: inGo, or with these flags if
// it is FromCommand.
func (s *Spec) Advise(inGo, flags string) string {
	if s.FromCommand {
		return "repeat `wakefs function new` with " + flags
	}
	return inGo
}
