package e2e

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

// beKilled makes the test binary hold a data directory's lock like a killed node that hangs in the
// kernel: its main thread has exited, but another has not.
const beKilled = "WAKEFS_TEST_AS_KILLED"

func init() { // on the main thread
	data := os.Getenv(beKilled)
	if data == "" {
		return
	}
	f, err := os.OpenFile(data+"/lock", os.O_RDWR|os.O_CREATE, 0o600)
	if err == nil {
		err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	}
	if err != nil {
		panic(err)
	}
	fmt.Fprintln(f, os.Getpid())
	go func() {
		fmt.Println("held")
		time.Sleep(2 * time.Second)
		f.Close()
		os.Exit(0)
	}()
	_, _, _ = syscall.Syscall(syscall.SYS_EXIT, 0, 0, 0) // of this thread alone
}

// TestStartWaitsForLockOfKilledNode checks that a node starts although its killed predecessor still
// holds the data directory for a while.
func TestStartWaitsForLockOfKilledNode(t *testing.T) {
	n := startNode(t)
	n.write("a", "kept")
	n.stop()
	left := exec.Command(os.Args[0])
	left.Env = append(os.Environ(), beKilled+"="+n.path("../data"))
	out, err := left.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := left.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	n.start()
	if b, err := os.ReadFile(n.path("a")); err != nil || string(b) != "kept" {
		t.Errorf("%q, %v", b, err)
	}
	_ = left.Wait()
	n.stop()
}
