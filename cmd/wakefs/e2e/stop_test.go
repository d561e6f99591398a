package e2e

import (
	"os"
	"testing"
	"time"
)

// TestStopStoresAcknowledgedWrites stops a mount while a program writes until it gets an error.
func TestStopStoresAcknowledgedWrites(t *testing.T) {
	n := startNode(t, "--disks", "1")
	acknowledged := map[string]int64{}
	stopWhileWriting := func(server *testNode, name string) {
		f, err := os.Create(server.path(name))
		succeed(t, err)
		defer f.Close()
		total := make(chan int64)
		go func() {
			for written := int64(0); ; written++ {
				if _, err := f.WriteString("x"); err != nil {
					total <- written
					return
				}
				time.Sleep(200 * time.Microsecond)
			}
		}()
		server.stop()
		acknowledged[name] = <-total
	}
	stopWhileWriting(n.mount(), "remote")
	stopWhileWriting(n, "local")
	n.start()
	for name, want := range acknowledged {
		info, err := os.Stat(n.path(name))
		succeed(t, err)
		if info.Size() < want {
			t.Errorf("%s: %d bytes were acknowledged, and %d are stored", name, want, info.Size())
		}
	}
}
