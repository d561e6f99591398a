package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// This file explains why a node that is there does not answer.

// stallPoll is how often a call that has no answer yet asks whether the node's writes have stalled.
const stallPoll = 15 * time.Second

// reportStall prints once that the writes do not advance, if status says so before stop is called.
// Most calls wait for those writes.
func reportStall(ctx context.Context, out io.Writer, status func(context.Context) (admin.Status, error)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	asking.Go(func() {
		for fs.Sleep(ctx, stallPoll) == nil {
			st, _ := status(ctx) // the call itself reports errors
			for _, p := range st.Attention {
				if p.Kind == admin.ProblemWritesStalled {
					fmt.Fprintf(out, "still waiting: %s; %s\n", readable(p.What), readable(p.Advice))
					return
				}
			}
		}
	})

	return func() {
		cancel()
		asking.Wait()
	}
}

// holderOf returns the ID of the process that has locked a data directory, or "". Trying the lock
// instead could keep a node from starting.
func holderOf(dir string) (pid string) {
	name := filepath.Join(dir, "lock")
	var st unix.Stat_t
	text, err := os.ReadFile(name)
	if err != nil || unix.Stat(name, &st) != nil {
		return ""
	}

	pid = strings.TrimSpace(string(text))
	locks, _ := os.ReadFile("/proc/locks") // without it, nothing is known
	line := fmt.Sprintf(`FLOCK +ADVISORY +WRITE +%s \w+:\w+:%d `, regexp.QuoteMeta(pid), st.Ino)
	if held, _ := regexp.Match(line, locks); !held {
		return ""
	}
	return pid
}
