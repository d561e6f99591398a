package mounts

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// There are two logs. Each has appenders on two mounts, and followers on all. So some read
// beside buffered appends, and others on a mount that knows of no writer.
func logFile(number int) string { return fmt.Sprint("logs/", number%2) }

func (a *Agent) createLogs() error {
	return errors.Join(os.WriteFile(a.path(logFile(0)), nil, 0o644), os.WriteFile(a.path(logFile(1)), nil, 0o644))
}

// appender keeps its log open, and seldom syncs it. On a mount with a keeper, each write that has
// returned counts as acknowledged.
var appender = workload{name: "append", pace: 2 * time.Second, start: startAppender, judge: judgeAppends}

func startAppender(w *worker) (step, error) {
	log := &openFile{path: w.path(logFile(w.mount)), flags: os.O_WRONLY | os.O_APPEND}
	write := func(r *record) error {
		r.File = logFile(w.mount)
		r.Data = r.token() + strings.Repeat(".", w.random.IntN(20)) + "\n"
		return log.use(func(f *os.File) error {
			_, err := f.WriteString(r.Data)
			if err != nil || w.random.IntN(5) > 0 {
				return err
			}
			return f.Sync()
		})
	}
	w.finish = func(r *record) error { return errors.Join(write(r), log.close()) }
	return write, nil
}

func judgeAppends(t *trial, records []record) {
	written := make(map[string]record)
	for _, r := range records {
		written[r.Data] = r
	}
	for file, appends := range acknowledgedByFile(records) {
		found := make(map[string]bool)
		var next [Count]int
		for line := range strings.Lines(t.content(file)) {
			r, ok := written[line]
			if !ok {
				t.broken("lines are whole", "%s has %q", file, line)
				continue
			}
			if r.Step < next[r.Mount] {
				t.broken("lines appear once and in order", "%v follows step %d", r, next[r.Mount]-1)
			}
			next[r.Mount] = r.Step + 1
			found[line] = true
		}
		for _, r := range appends {
			if !found[r.Data] {
				t.broken("acknowledged lines stay", "%v is missing", r)
			}
		}
	}
}

// follower reads a log as tail -f does.
func follower(log int) workload {
	return workload{
		name: fmt.Sprint("follow ", log), pace: 2 * time.Second, follows: true, judge: judgeFollowers,
		start: func(w *worker) (step, error) { return startFollower(w, logFile(log)) },
	}
}

// startFollower opens the log while it is empty. Now and then the follower opens it again.
func startFollower(w *worker, file string) (step, error) {
	log := &openFile{path: w.path(file)}
	buffer := make([]byte, 16<<10)
	var offset int64
	read := func(r *record) error {
		r.File = file
		r.Offset = offset
		if r.Step%10 == 9 {
			if err := log.close(); err != nil {
				return err
			}
		}
		return log.use(func(f *os.File) error {
			n, err := f.ReadAt(buffer, offset)
			if err != nil && err != io.EOF {
				return err
			}
			r.Data = string(buffer[:n])
			offset += int64(n)
			r.Pages, err = cachedPages(f)
			return err
		})
	}
	return read, log.open()
}

// cachedPages asks the kernel how many pages of a file it has cached. A cached log reads as zeros
// only in a race of microseconds, which slow workers would hardly ever hit, so they look for its
// cause too. It returns 0 on kernels before 6.6, where a mount cannot bypass the cache.
func cachedPages(f *os.File) (int, error) {
	if direct, err := bypassesPages(); !direct {
		return 0, err
	}
	var stat unix.Cachestat_t
	err := unix.Cachestat(uint(f.Fd()), &unix.CachestatRange{}, &stat, 0)
	if err == unix.ENOSYS { // the call is optional
		return 0, nil
	}
	return int(stat.Cache), os.NewSyscallError("cachestat", err)
}

// bypassesPages reports whether the kernel lets a mount bypass the page cache.
func bypassesPages() (bool, error) {
	var kernel unix.Utsname
	if err := unix.Uname(&kernel); err != nil {
		return false, err
	}
	var major, minor int
	if _, err := fmt.Sscanf(string(kernel.Release[:]), "%d.%d", &major, &minor); err != nil {
		return false, err
	}
	return major > 6 || major == 6 && minor >= 6, nil
}

func judgeFollowers(t *trial, records []record) {
	for file, reads := range acknowledgedByFile(records) {
		content := t.content(file)
		printed := make(map[int]int)
		for _, r := range reads {
			printed[r.Mount] += len(r.Data)
			if want := part(content, r.Offset, len(r.Data)); r.Data != want {
				t.broken("followers print a prefix of the log", "%v read %.60q at %d, not %.60q", r, r.Data, r.Offset, want)
			}
			if r.Pages > 0 {
				t.broken("logs bypass the page cache", "%v left %d pages there", r, r.Pages)
			}
		}
		for mount, size := range printed {
			if size < len(content) {
				t.broken("followers reach the end", "mount %d has read %d of %d bytes", mount, size, len(content))
			}
		}
	}
}
