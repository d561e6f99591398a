package egress

import (
	"regexp"
	"strings"
)

var plainWord = regexp.MustCompile(`^[\w.-]+$`)

// AllowCommand returns the command that grants a function what it declares. Root pastes it into a
// shell, and any user may have chosen the name.
func AllowCommand(function string) string {
	command := "wakefs function allow "
	if strings.HasPrefix(function, "-") {
		command += "-- "
	}
	if plainWord.MatchString(function) {
		return command + function
	}
	return command + "'" + strings.ReplaceAll(function, "'", `'\''`) + "'"
}
