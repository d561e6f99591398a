package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestSwitchesAreListedWithoutValues(t *testing.T) {
	cmd := &cobra.Command{}
	cmd.Flags().BoolP("force", "f", false, "do it anyway")
	cmd.Flags().Bool("sync", true, "wait for the disk")

	var out strings.Builder
	printFlags(&out, cmd)
	const want = "\nFlags:\n  -f, --force   do it anyway\n      --sync    wait for the disk (default true)\n"
	if out.String() != want {
		t.Errorf("got %q", &out)
	}
}
