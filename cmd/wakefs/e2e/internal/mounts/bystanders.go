package mounts

import (
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// bystander locks and writes a file that no other mount uses.
var bystander = workload{
	name: "bystander", pace: 3 * time.Second, start: startBystander, judge: judgeBystanders,
}

func startBystander(w *worker) (step, error) {
	file := fmt.Sprint("bystander", w.mount)
	own := &openFile{path: w.path(file), flags: os.O_WRONLY | os.O_CREATE}
	return func(r *record) error {
		r.File = file
		r.Offset = int64(r.Step) * lineSize
		r.Data = r.token() + "\n"
		return own.use(func(f *os.File) error {
			if err := unix.Flock(int(f.Fd()), unix.LOCK_EX); err != nil {
				return os.NewSyscallError("lock", err)
			}
			_, err := f.WriteAt([]byte(r.Data), r.Offset)
			return errors.Join(err, f.Sync(), unix.Flock(int(f.Fd()), unix.LOCK_UN))
		})
	}, nil
}

// judgeBystanders allows them to wait for several elections, but not for a mount's suspension.
func judgeBystanders(t *trial, records []record) {
	for file, writes := range acknowledgedByFile(records) {
		content := t.content(file)
		for _, r := range writes {
			if got := part(content, r.Offset, lineSize); got != r.Data {
				t.broken("acknowledged updates stay", "the line of %v has %q", r, got)
			}
			if t.Timed && !t.struck(r) && r.took() > minSilence {
				t.broken("bystanders do not wait long", "%v took %v", r, r.took())
			}
		}
	}
}
