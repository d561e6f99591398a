// Package suite has tests that end in every way, for those of package isolate to run.
package suite

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/e2e/internal/isolate"
	"github.com/wakefs/wakefs/fs/testkit"
)

func TestMain(m *testing.M) { os.Exit(isolate.Run(m, isolate.Order{Alone: []string{"TestAlone"}})) }

// shared is a directory that is empty when the tests begin.
var shared = os.Getenv("SUITE_DIR")

func TestLeft(t *testing.T)  { meet(t, "left", "right") }
func TestRight(t *testing.T) { meet(t, "right", "left") }

// meet passes if the other test runs at the same time, in another process.
func meet(t *testing.T, self, other string) {
	pid := strconv.Itoa(os.Getpid())
	err := os.Symlink(pid, filepath.Join(shared, self))
	if err != nil {
		t.Fatal(err)
	}
	var otherPID string
	testkit.Eventually(t, "the other test runs", func() error {
		otherPID, err = os.Readlink(filepath.Join(shared, other))
		return err
	})
	if otherPID == pid {
		t.Error("both tests run in one process")
	}
}

func TestAlone(t *testing.T) {
	begun, err := os.ReadDir(shared)
	if err != nil || len(begun) > 0 {
		t.Errorf("other tests have begun: %v, %v", begun, err)
	}
}

func TestSubtests(t *testing.T) {
	var running atomic.Int32
	for _, name := range []string{"a", "b"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			defer running.Add(-1)
			overlaps := running.Add(1) > 1
			err := exec.Command("true").Run()
			if err != nil || overlaps {
				t.Errorf("overlaps with the other subtest: %v, %v", overlaps, err)
			}
		})
	}
	t.Run("skipped", func(t *testing.T) { t.Skip("something is missing") })
}

func TestFails(t *testing.T) {
	t.Run("inner", func(t *testing.T) { t.Error("a wrong result") })
}

func TestPanics(t *testing.T) { panic("a bug") }

func TestKilled(t *testing.T) {
	err := syscall.Kill(os.Getpid(), syscall.SIGKILL)
	t.Log("still alive:", err)
}

func TestHangs(t *testing.T)    { time.Sleep(time.Hour) }
func TestHangsToo(t *testing.T) { time.Sleep(time.Hour) }
func TestTooLate(t *testing.T)  { time.Sleep(time.Hour) }
