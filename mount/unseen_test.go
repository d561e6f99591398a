package mount

import (
	"bytes"
	"log/slog"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

func TestWriterInAnotherNamespaceIsReportedOnce(t *testing.T) {
	var log bytes.Buffer
	m := &Mount{log: slog.New(slog.NewTextHandler(&log, nil))}
	write := func(process, thread uint32) {
		o := new(handle)
		o.writer.Store(process)
		m.noteWrite(1, o, thread, nil)
	}

	write(uint32(os.Getpid()), uint32(unix.Gettid()))
	if got := m.UnseenWriters(); got != "" {
		t.Errorf("after a writer that it sees: %q", got)
	}

	write(fs.UnknownProcess, 0)
	write(fs.UnknownProcess, 0)
	if got := m.UnseenWriters(); got != unseenNamespace || strings.Count(log.String(), "--pid=host") != 1 {
		t.Errorf("got %q, and the log has:\n%s", got, &log)
	}
}
