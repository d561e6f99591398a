package sandboxinit

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// This file reads which files the processes of a container have open.

// An openFile is a regular file that a process has open, as in proc_pid_fdinfo(5).
type openFile struct {
	unix.Stat_t
	descriptor      string
	position, flags int64
}

// openFiles skips the descriptors that are closed meanwhile.
func openFiles(pid int) (files []openFile) {
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // the pattern is valid
	for _, descriptor := range descriptors {
		f := openFile{descriptor: descriptor}
		if unix.Stat(descriptor, &f.Stat_t) != nil || f.Mode&unix.S_IFMT != unix.S_IFREG {
			continue
		}

		info, _ := os.ReadFile(strings.Replace(descriptor, "/fd/", "/fdinfo/", 1))
		if _, err := fmt.Sscanf(string(info), "pos: %d\nflags: %o", &f.position, &f.flags); err == nil {
			files = append(files, f)
		}
	}
	return files
}

// openResult returns a file of a volume that a process has open for writing and that is not a log,
// or "". A log is open for appending, or is the standard output or error.
func openResult(pid int, view uint64) string {
	files := openFiles(pid)
	logs := outputsAmong(files, view)
	for _, f := range files {
		isLog := slices.Contains(logs, f.Ino) || f.flags&unix.O_APPEND != 0
		if f.Dev == view && f.Nlink > 0 && f.flags&unix.O_ACCMODE != unix.O_RDONLY && !isLog {
			name, _ := os.Readlink(f.descriptor) // it may have been closed
			return name
		}
	}
	return ""
}

// outputsAmong returns the inodes of a process's standard output and error, if a volume has them.
func outputsAmong(files []openFile, view uint64) (inodes []uint64) {
	for _, f := range files {
		if number, _ := strconv.Atoi(path.Base(f.descriptor)); f.Dev == view && (number == unix.Stdout || number == unix.Stderr) {
			inodes = append(inodes, f.Ino)
		}
	}
	return inodes
}

// hasUnreadFile reports whether a process is not at the end of a file that it reads, or has yet to
// open a file that is among its arguments.
func hasUnreadFile(pid int, args []string) bool {
	files := openFiles(pid)
	for _, name := range args {
		if !path.IsAbs(name) {
			name = fmt.Sprintf("/proc/%d/cwd/%s", pid, name)
		}

		var named unix.Stat_t
		hasData := unix.Stat(name, &named) == nil && named.Mode&unix.S_IFMT == unix.S_IFREG && named.Size > 0
		if hasData && !slices.ContainsFunc(files, func(f openFile) bool { return f.Dev == named.Dev && f.Ino == named.Ino }) {
			return true
		}
	}

	return slices.ContainsFunc(files, func(f openFile) bool {
		return f.flags&unix.O_ACCMODE == unix.O_RDONLY && f.position < f.Size
	})
}
