//go:build kubernetes

package kubetest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// try runs a shell command, and returns its output without the surrounding white space.
func try(command string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "bash", "-e", "-o", "pipefail", "-c", command)
	cmd.Stderr = &stderr
	cmd.WaitDelay = testkit.Patience
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", command, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

// sh runs a shell command that must succeed.
func sh(t *testing.T, format string, args ...any) string {
	t.Helper()
	out, err := try(fmt.Sprintf(format, args...))
	must(t, err)
	return out
}

// await repeats a shell command until it succeeds.
func await(t *testing.T, format string, args ...any) (out string) {
	t.Helper()
	testkit.Eventually(t, "a command succeeds", func() (err error) {
		out, err = try(fmt.Sprintf(format, args...))
		return err
	})
	return out
}

// daemon starts a program that runs until the PID namespace ends.
func daemon(t *testing.T, name string, args ...string) {
	t.Helper()
	log, err := os.Create("/var/log/" + name + ".log")
	must(t, err)
	cmd := exec.Command(name, args...)
	cmd.Stdout = log
	cmd.Stderr = log
	must(t, cmd.Start())
	must(t, log.Close())
}
