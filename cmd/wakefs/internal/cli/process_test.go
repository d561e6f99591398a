package cli

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// TestSeverity checks that only the journal gets severity prefixes.
func TestSeverity(t *testing.T) {
	name := filepath.Join(t.TempDir(), "log")
	f, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var st unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &st); err != nil {
		t.Fatal(err)
	}
	log := func() {
		log := slog.New(slog.NewTextHandler(withSeverity(f), nil))
		log.Error("a")
		log.Warn("b level=ERROR ")
		log.Info("c")
	}
	t.Setenv("JOURNAL_STREAM", fmt.Sprintf("%d:%d", st.Dev, st.Ino))
	log()
	t.Setenv("JOURNAL_STREAM", "1:1") // inherited from the parent process
	log()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	got := ""
	for line := range strings.Lines(string(b)) {
		got += line[:3] + " "
	}
	if want := "<3> <4> <6> tim tim tim "; got != want {
		t.Errorf("lines begin with %q, want %q:\n%s", got, want, b)
	}
}
