package worker

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// A pipe has 16 pages, and those of a Raspberry Pi 5 have 16 KiB.
func TestOutputInALargePipeStaysWithItsCall(t *testing.T) {
	const size = 256 << 10
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()

	if _, err := unix.FcntlInt(w.Fd(), unix.F_SETPIPE_SZ, size); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(make([]byte, size)); err != nil {
		t.Fatal(err)
	}
	pipe, err := r.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}

	first := &output{limit: size}
	p := &pipes{stdout: pipe, stderr: pipe, to: first}
	p.redirect(nil)
	if len(first.text) != size {
		t.Errorf("the call has %d of its %d bytes", len(first.text), size)
	}
}
