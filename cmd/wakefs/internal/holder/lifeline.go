package holder

import (
	"errors"
	"fmt"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// A lifeline kills the process group of a command if the watch is killed with its own group, and so
// cannot end the command. It is a pipe that carries no data. The watch and its supervisor have the
// write end, and the command inherits a read end. When the last writer has gone, the kernel sends
// the read end's signal for input, which is set to SIGKILL; see O_ASYNC and F_SETSIG in fcntl(2).
type lifeline struct {
	writer int // it stays open until this process ends
	reader int // that of the present command, or 0
}

// lifelineVariable has the descriptor of the write end, in the environment of a supervisor's child.
const lifelineVariable = "WAKEFS_WATCH_LIFELINE"

// newLifeline returns the lifeline of this process's supervisor, or else a new one.
func newLifeline() (lifeline, error) {
	if inherited, err := strconv.Atoi(os.Getenv(lifelineVariable)); err == nil {
		unix.CloseOnExec(inherited)
		return lifeline{writer: inherited}, os.Unsetenv(lifelineVariable)
	}

	var ends [2]int
	if err := unix.Pipe2(ends[:], unix.O_CLOEXEC); err != nil {
		return lifeline{}, err
	}
	return lifeline{writer: ends[1]}, unix.Close(ends[0])
}

// inheritable returns a copy of a descriptor that stays open in a new program.
func inheritable(fd int) (int, error) {
	return unix.FcntlInt(uintptr(fd), unix.F_DUPFD, lowestDescriptor)
}

// openReader opens a read end for the next child. Each command needs its own, since a read end
// signals one group.
func (l *lifeline) openReader() error {
	if err := l.closeReader(); err != nil {
		return err
	}

	fd, err := unix.Open(fmt.Sprint("/proc/self/fd/", l.writer), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("cannot open a pipe for the command: %w", err)
	}
	defer unix.Close(fd)

	reader, err := inheritable(fd)
	if err == nil {
		l.reader = reader
	}
	return err
}

// arm makes the read end kill a process group.
func (l *lifeline) arm(group int) error {
	err := l.set(unix.F_SETOWN, -group)
	if errors.Is(err, unix.ESRCH) { // the command has left its group already
		return nil
	}
	return errors.Join(err, l.set(unix.F_SETSIG, int(unix.SIGKILL)), l.set(unix.F_SETFL, unix.O_ASYNC))
}

// closeReader disarms the read end, which processes of the command may still have.
func (l *lifeline) closeReader() error {
	if l.reader == 0 {
		return nil
	}

	err := errors.Join(l.set(unix.F_SETFL, 0), unix.Close(l.reader))
	l.reader = 0
	return err
}

func (l *lifeline) set(command, value int) error {
	_, err := unix.FcntlInt(uintptr(l.reader), command, value)
	return err
}
