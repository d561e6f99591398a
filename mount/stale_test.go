package mount

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// blockInOpen returns a thread that waits in an open, as any does during an outage, until release.
func blockInOpen(t *testing.T) (thread uint32, release func()) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := unix.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}

	started := make(chan int)
	opened := make(chan error)
	go func() {
		runtime.LockOSThread() // for good, so that the thread opens nothing else
		started <- unix.Gettid()
		_, err := os.ReadFile(pipe)
		opened <- err
	}()

	thread = uint32(<-started)
	testkit.Eventually(t, "the open", func() error {
		if !isOpening(thread) {
			return errors.New("the thread does not wait in it")
		}
		return nil
	})
	return thread, func() {
		if err := errors.Join(os.WriteFile(pipe, nil, 0), <-opened); err != nil {
			t.Error(err)
		}
	}
}

func TestRetryLastsAsLongAsItsOpen(t *testing.T) {
	thread, release := blockInOpen(t)

	synctest.Test(t, func(t *testing.T) {
		m := &Mount{retries: retries{byThread: map[uint32]*retry{}}}
		expected := func() bool {
			m.retries.mu.Lock()
			defer m.retries.mu.Unlock()
			return m.retries.byThread[thread] != nil
		}

		m.expectRetry(thread, &retry{ino: 7})
		time.Sleep(time.Minute)
		if !expected() {
			t.Error("the retry has ended during its open")
		}

		release()
		time.Sleep(time.Minute)
		if expected() {
			t.Error("the retry has outlasted its open")
		}
	})
}
