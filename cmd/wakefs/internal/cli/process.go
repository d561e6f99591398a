package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"log/syslog"
	"net"
	"os"
	"os/signal"
	"runtime"
	"runtime/pprof"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// This file has what the long-running commands, up and mount, share.

// spareProcs caps how far GOMAXPROCS is raised above the number of CPUs. A goroutine in fdatasync
// holds its P until the runtime's monitor, which sleeps up to 10 ms, takes it away. Without spare
// Ps a new request would wait that long.
const spareProcs = 16

// setUpProcess prepares a long-running process, which must outlive the reader of its output.
func setUpProcess(out, logTo io.Writer, verbose bool) (io.Writer, *slog.Logger) {
	signal.Ignore(syscall.SIGPIPE)
	level := slog.LevelWarn
	if verbose {
		level = slog.LevelInfo
	}
	if os.Getenv("GOMAXPROCS") == "" {
		procs := runtime.GOMAXPROCS(0)
		runtime.GOMAXPROCS(procs + min(2*procs, spareProcs))
	}
	return bestEffortWriter{out}, slog.New(slog.NewTextHandler(withSeverity(logTo), &slog.HandlerOptions{Level: level}))
}

// stop shuts the process down by calling end. A repeated signal exits at once. Two different ones
// do not: at shutdown, a server may get SIGTERM from systemd and SIGINT from its keeper.
func stop(ctx context.Context, out io.Writer, end func(context.Context) error) error {
	notify("STOPPING=1")
	fmt.Fprintln(out, "stopping")
	again := make(chan os.Signal, 1)
	signal.Notify(again, os.Interrupt, syscall.SIGTERM)
	first, _ := errors.AsType[signalled](context.Cause(ctx)) // there is none after an unmount
	seen := map[os.Signal]bool{first.Signal: true}
	go func() {
		for sig := range again {
			if seen[sig] {
				os.Exit(exitFailed)
			}
			seen[sig] = true
		}
	}()
	defer reportBlocked(out)
	return end(context.WithoutCancel(ctx))
}

// stopLimit is how long a node may take to stop. Each step has a shorter timeout, but a disk that
// hangs, or a bug, ignores those.
const stopLimit = 2 * time.Minute

// limitStop ends the process stopLimit after ctx has ended, whether the node is starting or
// stopping by then. That loses no more than a kill does.
func limitStop(ctx context.Context, log *slog.Logger) {
	go func() {
		awaitStopLimit(ctx, log, os.Stderr)
		os.Exit(exitFailed)
	}()
}

// awaitStopLimit returns stopLimit after ctx has ended, and reports what the process is doing.
func awaitStopLimit(ctx context.Context, log *slog.Logger, stacks io.Writer) {
	<-ctx.Done()
	time.Sleep(stopLimit)
	go func() { // the log may be on the disk that hangs
		log.Error("the node has not stopped in time, and exits now; nothing acknowledged is lost. "+
			"Check its disks; if they respond, report the stacks that follow as a bug", "waited", stopLimit)
		_ = pprof.Lookup("goroutine").WriteTo(stacks, 1) // there is nowhere else to report an error
	}()
	time.Sleep(time.Second)
}

// bestEffortWriter ignores write errors, since the reader may have exited.
type bestEffortWriter struct{ io.Writer }

func (u bestEffortWriter) Write(p []byte) (int, error) {
	_, _ = u.Writer.Write(p)
	return len(p), nil
}

// notify reports a state to systemd, if it started this process with Type=notify.
func notify(state string) {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" {
		return
	}
	c, err := net.Dial("unixgram", socket)
	if err != nil {
		return // systemd reports the missing notification
	}
	_, _ = c.Write([]byte(state))
	_ = c.Close()
}

// withSeverity returns a writer that passes each log line's severity to syslog or the journal, so
// that `journalctl -p err` and syslog rules work.
func withSeverity(to io.Writer) io.Writer {
	switch to := to.(type) {
	case *syslog.Writer:
		return severity{to.Err, to.Warning, to.Info}
	case *os.File:
		// Compare with JOURNAL_STREAM itself, since the variable may be inherited.
		var st unix.Stat_t
		if unix.Fstat(int(to.Fd()), &st) == nil && os.Getenv("JOURNAL_STREAM") == fmt.Sprintf("%d:%d", st.Dev, st.Ino) {
			prefixed := func(prefix string) func(string) error {
				return func(line string) error { _, err := io.WriteString(to, prefix+line); return err }
			}
			return severity{prefixed("<3>"), prefixed("<4>"), prefixed("<6>")}
		}
	}
	return to
}

// severity routes the lines of slog's text handler by level. Each Write is one line.
type severity struct{ err, warning, info func(string) error }

func (s severity) Write(line []byte) (int, error) {
	write := s.info
	head, _, _ := bytes.Cut(line, []byte(" msg="))
	switch {
	case bytes.HasSuffix(head, []byte("level=ERROR")):
		write = s.err
	case bytes.HasSuffix(head, []byte("level=WARN")):
		write = s.warning
	}
	return len(line), write(string(line))
}
