package sandboxinit

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// Programs in images log to /proc/1/fd/1 and /proc/1/fd/2. The real ones must stay closed, since
// the right to open them would also open the memory of the init process. So two named pipes cover
// them. These are the command's own output too, and the init process copies them to the node.

const outputDir = "/proc/1/fd"

func outputPipe(stream int) string { return fmt.Sprint(outputDir, "/", stream) }

func (b *rootBuilder) mountOutput() {
	b.mount(outputDir, "tmpfs", unix.MS_NOEXEC, "size=4k,mode=755")
	for stream := 1; stream <= 2; stream++ {
		b.do("create "+outputPipe(stream), func() error {
			at := newRoot + outputPipe(stream)
			return errors.Join(unix.Mkfifo(at, 0), unix.Chmod(at, 0o666))
		})
	}
	b.mount(outputDir, "", remountReadOnly, "")
}

// An output copies the named pipes.
type output struct {
	writers []int // keep the pipes open while the command has closed them
	copying sync.WaitGroup
}

// divert replaces a job's standard output and error by the named pipes.
func (o *output) divert(streams []int) error {
	var first, second unix.Stat_t
	if err := errors.Join(unix.Fstat(streams[1], &first), unix.Fstat(streams[2], &second)); err != nil {
		return err
	}

	for stream := 1; stream <= 2; stream++ {
		from, err := os.OpenFile(outputPipe(stream), os.O_RDONLY|unix.O_NONBLOCK, 0)
		if err != nil {
			return err
		}
		writer, err := unix.Open(outputPipe(stream), unix.O_WRONLY|unix.O_CLOEXEC, 0)
		if err != nil {
			return errors.Join(err, from.Close())
		}
		o.writers = append(o.writers, writer)

		if first.Ino == second.Ino { // one pipe keeps the order of the two
			writer = o.writers[0]
		}
		commands, err := unix.FcntlInt(uintptr(writer), unix.F_DUPFD_CLOEXEC, 0)
		if err != nil {
			return errors.Join(err, from.Close())
		}

		to := os.NewFile(uintptr(streams[stream]), "output")
		streams[stream] = commands
		o.copying.Go(func() {
			defer to.Close()
			defer from.Close()
			_, _ = io.Copy(to, from) // if the node has stopped reading, the command gets SIGPIPE
		})
	}
	return nil
}

// finish waits until the node has all output. No process of the job may be left.
func (o *output) finish() {
	CloseAll(o.writers)
	o.writers = nil
	o.copying.Wait()
}
