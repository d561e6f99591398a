package cli

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"log/syslog"
	"net"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// This file has what the long-running commands, up and mount, share.

// spareProcs bounds how many goroutines may run beside those that the CPUs can. A goroutine in fdatasync keeps its place until the
// runtime's monitor, which sleeps up to 10 ms, takes it away; a request that came meanwhile would wait for that.
const spareProcs = 16

// settle prepares a process that stays: whoever reads its output may go.
func settle(out, logTo io.Writer, verbose bool) (io.Writer, *slog.Logger) {
	signal.Ignore(syscall.SIGPIPE)
	level := slog.LevelWarn
	if verbose {
		level = slog.LevelInfo
	}
	if os.Getenv("GOMAXPROCS") == "" {
		procs := runtime.GOMAXPROCS(0)
		runtime.GOMAXPROCS(procs + min(2*procs, spareProcs))
	}
	return unheard{out}, slog.New(slog.NewTextHandler(graded(logTo), &slog.HandlerOptions{Level: level}))
}

// stop ends what such a process runs. Whoever asks a second time does not want to wait.
func stop(ctx context.Context, out io.Writer, end func(context.Context) error) error {
	notify("STOPPING=1")
	fmt.Fprintln(out, "stopping")
	again := make(chan os.Signal, 1)
	signal.Notify(again, os.Interrupt, syscall.SIGTERM)
	asked := ctx.Err() != nil
	go func() {
		if !asked { // it was unmounted: systemd sends the first signal then
			<-again
		}
		<-again
		os.Exit(exitFailed)
	}()
	return end(context.WithoutCancel(ctx))
}

// unheard writes for somebody who may have gone.
type unheard struct{ io.Writer }

func (u unheard) Write(p []byte) (int, error) {
	_, _ = u.Writer.Write(p)
	return len(p), nil
}

// notify tells systemd how a process is doing that it has started with Type=notify. Others are not listening.
func notify(state string) {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" {
		return
	}
	c, err := net.Dial("unixgram", socket)
	if err != nil {
		return // it says itself that it was not told
	}
	_, _ = c.Write([]byte(state))
	_ = c.Close()
}

// graded is a writer for the log's lines that gives each its severity, where the reader has one: so `journalctl -p err` and rules of syslog find them.
func graded(to io.Writer) io.Writer {
	switch to := to.(type) {
	case *syslog.Writer:
		return severity{to.Err, to.Warning, to.Info}
	case *os.File:
		var st unix.Stat_t // systemd names what it reads, as others may have been given our environment
		if unix.Fstat(int(to.Fd()), &st) == nil && os.Getenv("JOURNAL_STREAM") == fmt.Sprintf("%d:%d", st.Dev, st.Ino) {
			prefixed := func(prefix string) func(string) error {
				return func(line string) error { _, err := io.WriteString(to, prefix+line); return err }
			}
			return severity{prefixed("<3>"), prefixed("<4>"), prefixed("<6>")}
		}
	}
	return to
}

// severity writes lines of slog's text, which come one at a time.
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
