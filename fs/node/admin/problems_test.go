package admin

import (
	"os/exec"
	"strings"
	"testing"
)

// TestCommandLine has a shell split the line again.
func TestCommandLine(t *testing.T) {
	args := []string{"node", "--data", "/srv/it's (mine)", "", "a$HOME`b`;*", "vm (127.0.10.1:7501)", "~", "é\\"}
	out, err := exec.Command("sh", "-c", `wakefs() { printf '%s|' "$@"; }; `+CommandLine(args...)).Output()
	if want := strings.Join(args, "|") + "|"; err != nil || string(out) != want {
		t.Errorf("the shell sees %q, %v; want %q", out, err, want)
	}
	if got := CommandLine("node", "remove", "0c4a11d2", "--lost"); got != "wakefs node remove 0c4a11d2 --lost" {
		t.Errorf("plain arguments are quoted: %s", got)
	}
}
