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

// temporary always has three files open that have no name. Two last for the whole campaign, and
// one of them is open only for reading. The third is replaced in each step.
var temporary = workload{name: "temporary files", pace: 10 * time.Second, start: startTemporary}

func startTemporary(w *worker) (step, error) {
	path := w.path(fmt.Sprint("tmp/", w.mount))
	large := strings.Repeat("too large to be stored inline\n", 700)
	old := &unnamed{kind: "old", access: os.O_RDWR}
	readOnly := &unnamed{kind: "read-only", access: os.O_RDONLY}
	recent := &unnamed{kind: "recent", access: os.O_RDWR}
	return func(r *record) error {
		err := errors.Join(old.check(r), readOnly.check(r), recent.check(r), recent.close())
		return errors.Join(err, old.create(path, large), readOnly.create(path, large), recent.create(path, r.token()))
	}, nil
}

// unnamed is a file that is open and deleted.
type unnamed struct {
	openFile
	kind    string
	access  int
	content string
}

// create makes the file unless it is open. O_DIRECT keeps the kernel's cache from hiding a loss.
func (u *unnamed) create(path, content string) error {
	if u.file != nil {
		return nil
	}
	u.openFile = openFile{path: path, flags: u.access | unix.O_DIRECT}
	u.content = content
	if u.access == os.O_RDONLY {
		return errors.Join(os.WriteFile(path, []byte(content), 0o600), u.open(), os.Remove(path))
	}
	u.flags |= os.O_CREATE | os.O_EXCL
	return u.use(func(f *os.File) error {
		if err := os.Remove(path); err != nil {
			return err
		}
		_, err := f.WriteString(content)
		return err
	})
}

// check adds to the file if it can, and reads all of it.
func (u *unnamed) check(r *record) error {
	if u.file == nil {
		return nil
	}
	err := u.use(func(f *os.File) error {
		if u.access == os.O_RDWR {
			u.content += r.token()
			_, err := f.WriteString(r.token())
			if err := errors.Join(err, f.Sync()); err != nil {
				return err
			}
		}
		got := make([]byte, len(u.content)+1)
		n, err := f.ReadAt(got, 0)
		if err != nil && err != io.EOF {
			return err
		}
		if string(got[:n]) != u.content {
			return fmt.Errorf("its %d bytes differ from the %d that were written", n, len(u.content))
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("the %s file: %w", u.kind, err)
	}
	return nil
}
