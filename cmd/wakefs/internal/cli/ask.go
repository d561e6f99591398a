package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
)

// askYes asks a question on the terminal, and returns an error unless the reply is yes.
func askYes(prompt io.Writer, question string) error {
	fmt.Fprint(prompt, question, " [y/N] ")
	line, err := bufio.NewReader(os.Stdin).ReadString('\n')
	if err != nil && err != io.EOF {
		return err
	}
	if reply := strings.ToLower(strings.TrimSpace(line)); reply != "y" && reply != "yes" {
		return errors.New("nothing was changed")
	}
	return nil
}

// confirm returns nil if the user has passed --yes, or answers a question with yes. A script must
// pass the flag.
func confirm(cmd *cobra.Command, yes bool, question string) error {
	switch {
	case yes:
		return nil
	case !isTerminal(os.Stdin):
		return usagef("nothing was changed; if that is intended, add --yes")
	}
	return askYes(cmd.ErrOrStderr(), question)
}
