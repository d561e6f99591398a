package e2e

import (
	"io"
	"strings"
	"syscall"
	"testing"
)

func TestWatchOutlastsKillOfTheCommandsGroup(t *testing.T) {
	n := startNode(t)
	n.ok(append(heldWatch, "--once")...)
	n.write("a.txt", "a")
	n.write("b.txt", "b")
	n.ok("function", "wait")

	w := n.startWatch(t.TempDir(), `trap 'trap "" TERM; kill 0' EXIT; echo "handled $WAKEFS_PATH"`, "--once")
	if err := w.Wait(); err != nil || !w.output.hasLine("handled /a.txt") || !w.output.hasLine("handled /b.txt") {
		t.Errorf("%v\n%s", err, &w.output)
	}
}

// TestWatchInATerminal types an answer for one command, and ^C during the next.
func TestWatchInATerminal(t *testing.T) {
	const ask = `echo "asks for $WAKEFS_PATH"; read answer </dev/tty; echo "got $answer"; `
	n := startNode(t)
	for name, job := range map[string]string{
		"it has not used the terminal": `[ -e asked ] || { ` + ask + `touch asked; exit; }; echo waits; sleep 600`,
		"it has the terminal":          ask + `[ -e asked ] || { touch asked; exit; }; echo waits; sleep 600`,
		"it handles the signal": ask + `[ -e asked ] || { touch asked; exit; }; ` +
			`trap 'exit 1' INT; echo waits; while :; do sleep 0.05; done`,
	} {
		n.ok(append(heldWatch, "--once")...)
		n.write("a.txt", name)
		n.write("b.txt", name)

		screen, terminal := newTerminal(t)
		w := &runningWatch{Cmd: wakefsCommand(t.Context(), append(heldWatch, "--data", n.data, "--exec", job)...), n: n}
		w.Dir = t.TempDir()
		w.Stdin, w.Stdout, w.Stderr = terminal, terminal, terminal
		w.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
		succeed(t, w.Start())
		succeed(t, terminal.Close())
		closed := make(chan struct{})
		go func() {
			_, _ = io.Copy(&w.output, screen) // it fails when no process has the terminal any more
			close(closed)
		}()
		typeIn := func(keys string) {
			_, err := screen.WriteString(keys)
			succeed(t, err)
		}

		typeIn("first\nsecond\n")
		w.awaitText("got first")
		w.awaitText("waits")
		typeIn("\x03")
		err := w.Wait()
		<-closed
		if out := w.output.String(); err != nil || strings.Count(out, "waits") != 1 {
			t.Errorf("%s: %v\n%s", name, err, out)
		}
		succeed(t, screen.Close())
	}
}
