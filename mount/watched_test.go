package mount

import (
	"os"
	"os/exec"
	"testing"
)

// Looking for smbd must not cost other writers a visit to /proc for each file.
func TestWriterIsIdentifiedOnce(t *testing.T) {
	var w watchedProcesses
	defer w.close()
	writeFile := func(process int) *watchedProcess {
		o := new(handle)
		defer w.forget(o)
		return w.watch(o, uint32(process))
	}

	first := writeFile(os.Getpid())
	for range 2 * maxIdleProcesses {
		other := exec.Command("true")
		if err := other.Start(); err != nil {
			t.Fatal(err)
		}
		ended := writeFile(other.Process.Pid)
		if err := other.Wait(); err != nil {
			t.Fatal(err)
		}

		if writeFile(other.Process.Pid) == ended {
			t.Fatal("the next process with an ID would be taken for the last")
		}
		if writeFile(os.Getpid()) != first {
			t.Fatal("a process was identified again for its next file")
		}
	}

	if len(w.idle) > maxIdleProcesses || len(w.byID) > maxIdleProcesses {
		t.Errorf("%d processes are idle, and %d are known", len(w.idle), len(w.byID))
	}
}
