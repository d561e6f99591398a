package statestore

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/internal/datadir"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// TestWriteErrorsBackOff removes a store's directory. The store retries slowly, and logs once.
func TestWriteErrorsBackOff(t *testing.T) {
	t.Parallel()
	data := openDir(t)
	dir := data.Path("state")
	var log bytes.Buffer // written only by the store's goroutines, and read after they have ended
	o := Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}
	s, err := OpenPebble(data, o)
	if err != nil {
		t.Fatal(err)
	}
	s.Begin().Set([]byte("a"), []byte("b"))
	if err := s.Commit(); err != nil {
		t.Fatal(err)
	}
	testkit.RemoveInUse(t, dir)
	flushed := make(chan error)
	go func() { flushed <- s.Flush() }()
	select {
	case err := <-flushed:
		t.Fatalf("Flush returned without a directory: %v", err)
	case <-time.After(10 * retryPause):
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := <-flushed; err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if lines := strings.Count(log.String(), "\n"); lines != 1 {
		t.Errorf("%d lines in the log:\n%.500s", lines, log.String())
	}
}

// TestCloseAfterWriteError checks that a store whose directory was removed can be closed, although
// it has unwritten changes.
func TestCloseAfterWriteError(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	data := openDir(t)
	s, err := OpenPebble(data, Config{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	s.Begin().Set([]byte("a"), []byte("b"))
	if err := s.Commit(); err != nil {
		t.Fatal(err)
	}
	testkit.RemoveInUse(t, data.Path("state"))
	closed := make(chan error, 1)
	go func() { closed <- s.Close() }()
	select {
	case err := <-closed:
		if !errors.Is(err, kv.ErrIO) {
			t.Errorf("Close does not report the unwritten changes: %v", err)
		}
	case <-time.After(testkit.Patience):
		t.Fatal("Close blocks until the directory is back")
	}
}

// openDir opens a new data directory until the test ends.
func openDir(t *testing.T) *datadir.Dir {
	t.Helper()
	d, err := datadir.Open(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Close() })
	return d
}
