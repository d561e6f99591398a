package cli

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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

// TestStopLimit checks that the limit counts from the signal, and that a log that hangs does not
// delay the exit.
func TestStopLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		r, hangs := io.Pipe()
		defer r.Close()
		began := time.Now()
		awaitStopLimit(ctx, slog.New(slog.NewTextHandler(hangs, nil)), hangs)
		if took := time.Since(began) - time.Hour; took < stopLimit || took > stopLimit+5*time.Second {
			t.Errorf("the process exits %v after the signal", took)
		}
	})
}

// TestServiceOutwaitsStopLimit checks that systemd lets a node that hangs report its stacks.
func TestServiceOutwaitsStopLimit(t *testing.T) {
	unit, err := os.ReadFile("../../dist/wakefs.service")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(unit), "\nTimeoutStopSec=")
	value, _, _ := strings.Cut(rest, "\n")
	seconds, err := strconv.Atoi(value)
	if err != nil || time.Duration(seconds)*time.Second <= stopLimit+time.Second {
		t.Errorf("TimeoutStopSec is %q, and a node may take %v to stop", value, stopLimit)
	}
}
