package cli

import (
	"flag"
	"os"
	"testing"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/manpage"
)

var rewrite = flag.Bool("rewrite", false, "write docs/reference/COMMANDS.md")

func TestPageOfCommandsIsCurrent(t *testing.T) {
	const file = "../../../../docs/reference/COMMANDS.md"
	t.Setenv("WAKEFS_DATA", "") // it is a default
	want := manpage.Markdown(NewRoot())
	if *rewrite {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	if got, err := os.ReadFile(file); err != nil || string(got) != want {
		t.Errorf("docs/reference/COMMANDS.md is out of date (%v); run `make docs`", err)
	}
}
