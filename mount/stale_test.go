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

func TestRetryOfAHiddenThreadLastsUpToALimit(t *testing.T) {
	const thread = 1       // root's, so that another user may not look at it
	runtime.LockOSThread() // for good, because the thread gives up its rights
	if os.Geteuid() == 0 {
		if err := unix.Setfsuid(54321); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := os.ReadFile("/proc/1/syscall"); !errors.Is(err, os.ErrPermission) {
		t.Skip("needs a first process of another user")
	}

	r := &retry{ino: 7, check: time.NewTimer(time.Hour)}
	defer r.check.Stop()
	m := &Mount{retries: retries{byThread: map[uint32]*retry{thread: r}}}
	var lasted time.Duration
	for ; len(m.retries.byThread) > 0 && lasted < time.Hour; lasted += retryCheck {
		m.checkRetry(thread, r)
	}
	if lasted < 5*time.Minute || lasted > 6*time.Minute {
		t.Errorf("it has lasted %v", lasted)
	}
}
