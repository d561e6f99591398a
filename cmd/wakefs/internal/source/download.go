package source

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/dustin/go-humanize"
)

// A download runs the user's git or go, with their settings for credentials and proxies.
type download struct {
	ctx    context.Context
	temp   string // gets all that they write
	limits Limits
}

// repositoryVariables would direct git to the repository in which wakefs was started, as in a hook.
var repositoryVariables = []string{
	"GIT_DIR", "GIT_WORK_TREE", "GIT_COMMON_DIR", "GIT_OBJECT_DIRECTORY", "GIT_INDEX_FILE", "GIT_SHALLOW_FILE",
	"GIT_ALTERNATE_OBJECT_DIRECTORIES", "GIT_NAMESPACE", "GIT_QUARANTINE_PATH",
}

// run runs a program, and returns what it has printed, also after an error. Neither it nor its
// children can write a file larger than the limit.
func (d *download) run(input string, maxOutput int64, env []string, program string, args ...string) ([]byte, error) {
	if _, err := exec.LookPath(program); err != nil {
		return nil, fmt.Errorf("that needs the program %s, which is not installed", program)
	}
	const blockSize = 512
	limited := fmt.Sprintf(`ulimit -c 0; ulimit -f %d; exec "$@"`, d.limits.Bytes/blockSize)
	cmd := exec.CommandContext(d.ctx, "/bin/sh", slices.Concat([]string{"-c", limited, "sh", program}, args)...)
	cmd.Dir, cmd.Stdin = d.temp, strings.NewReader(input)
	cmd.Env = slices.DeleteFunc(cmd.Environ(), func(v string) bool {
		name, _, _ := strings.Cut(v, "=")
		return slices.Contains(repositoryVariables, name)
	})
	cmd.Env = append(append(cmd.Env, env...), "GIT_ALLOW_PROTOCOL="+strings.Join(protocols, ":"))
	out, messages := &capped{room: maxOutput}, &capped{room: 64 << 10}
	cmd.Stdout, cmd.Stderr = out, messages
	// Unlike SIGKILL, this lets git end its children.
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 2 * time.Second
	switch err := cmd.Run(); {
	case err == nil:
		return out.buf.Bytes(), nil
	case d.ctx.Err() != nil:
		return nil, context.Cause(d.ctx)
	case out.room < 0 || d.reachedLimit():
		return nil, d.tooLarge()
	default:
		return out.buf.Bytes(), fmt.Errorf("%s has failed (%w): %s", program, err, bytes.TrimSpace(messages.buf.Bytes()))
	}
}

func (d *download) tooLarge() error {
	return fmt.Errorf("it has more than %s or %d files; fetch it yourself, and install the function's folder",
		humanize.IBytes(uint64(d.limits.Bytes)), d.limits.Files)
}

// reachedLimit reports whether a program has left a file of the greatest size.
func (d *download) reachedLimit() bool {
	found := errors.New("found")
	return found == filepath.WalkDir(d.temp, func(_ string, e fs.DirEntry, err error) error {
		if err != nil {
			return nil // it is gone
		}
		if info, err := e.Info(); err == nil && info.Size() >= d.limits.Bytes {
			return found
		}
		return nil
	})
}

// capped is a buffer that fails when it is full, which ends the program that writes to it.
type capped struct {
	buf  bytes.Buffer
	room int64
}

func (c *capped) Write(p []byte) (int, error) {
	c.room -= int64(len(p))
	if c.room < 0 {
		return 0, errors.New("too much output")
	}
	return c.buf.Write(p)
}

// module downloads a Go module, and returns its folder and its version. The go command checks the
// module against the checksum database, and refuses archives with links or more than 500 MiB.
func (d *download) module(path, version string) (dir, resolved string, err error) {
	cache := filepath.Join(d.temp, "modules")
	env := []string{"GOMODCACHE=" + cache, "GOFLAGS=-modcacherw", "GOTOOLCHAIN=local", "GOWORK=off", "GO111MODULE=on"}
	// It keeps the go command from using a go.mod above.
	if err := os.WriteFile(filepath.Join(d.temp, "go.mod"), []byte("module download\n"), 0o600); err != nil {
		return "", "", err
	}
	out, err := d.run("", 1<<20, env, "go", "mod", "download", "-json", "--", path+"@"+version)
	var m struct{ Dir, Version, Error string }
	switch parsed := json.Unmarshal(out, &m); {
	case m.Error != "":
		return "", "", errors.New(m.Error)
	case err != nil:
		return "", "", err
	default:
		return m.Dir, m.Version, parsed
	}
}
