package command

import (
	"bufio"
	"io"
	"math"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// A container can have memory that neither a process nor a folder shows: the files of
// memfd_create(2), and System V objects.

// unnamedMemory is the last measurement of that memory.
type unnamedMemory struct {
	ipcLists []int // see sandboxinit.Message
	bytes    int64
	next     time.Time // of the next measurement, so that many descriptors cost the node little
}

// measureUnnamed returns the bytes of that memory.
func (s *sampler) measureUnnamed(pids []string) int64 {
	u, began := s.unnamed, time.Now()
	if began.Before(u.next) {
		return u.bytes
	}

	u.bytes = s.memoryFiles(pids)
	for _, list := range u.ipcLists {
		u.bytes += ipcBytes(io.NewSectionReader(descriptor(list), 0, math.MaxInt64))
	}
	u.next = began.Add(20 * time.Since(began))
	return u.bytes
}

// isMemoryFile takes the target of a descriptor's link in /proc.
func isMemoryFile(target string) bool { return strings.HasPrefix(target, "/memfd:") }

func (s *sampler) memoryFiles(pids []string) (bytes int64) {
	seen := map[uint64]bool{}
	for _, pid := range pids {
		for _, fd := range s.numbered(pid + "/fd") {
			// A stat of a file in the view could wait for the function's Host.
			n, _ := unix.Readlinkat(s.proc, pid+"/fd/"+fd, s.buf[:])
			if !isMemoryFile(string(s.buf[:max(n, 0)])) {
				continue
			}

			var file unix.Statx_t
			err := unix.Statx(s.proc, pid+"/fd/"+fd, unix.AT_STATX_DONT_SYNC, unix.STATX_INO|unix.STATX_BLOCKS, &file)
			if err == nil && !seen[file.Ino] {
				seen[file.Ino] = true
				bytes += int64(file.Blocks) * 512
			}
		}
	}
	return bytes
}

// ipcWeights has the bytes for each unit in the columns of /proc/sysvipc. The kernel takes 64 for a
// semaphore, and for the header of a message.
var ipcWeights = map[string]int64{"rss": 1, "swap": 1, "cbytes": 1, "qnum": 64, "nsems": 64}

// ipcBytes returns the memory of the objects in a list, whose first line names the columns.
func ipcBytes(list io.Reader) (bytes int64) {
	lines := bufio.NewScanner(list)
	lines.Scan()
	names := strings.Fields(lines.Text())
	for lines.Scan() {
		values := strings.Fields(lines.Text())
		for i := range min(len(names), len(values)) {
			n, _ := strconv.ParseInt(values[i], 10, 64) // the kernel wrote it
			bytes += n * ipcWeights[names[i]]
		}
	}
	return bytes
}

// A descriptor is an io.ReaderAt.
type descriptor int

func (fd descriptor) ReadAt(buf []byte, offset int64) (int, error) {
	n, err := unix.Pread(int(fd), buf, offset)
	if n <= 0 && err == nil {
		err = io.EOF
	}
	return max(n, 0), err
}
