package httpd

import (
	"errors"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// TestWriteNeedsOnlyProgress has a reader take a byte now and then for ten minutes, and then stop.
func TestWriteNeedsOnlyProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		defer ours.Close()
		const pause, reads = 24 * time.Second, 25
		go func() {
			for range reads {
				time.Sleep(pause)
				_, _ = theirs.Read(make([]byte, 1)) // a failure shows in the count
			}
		}()
		began := time.Now()
		n, err := (&timedConn{Conn: ours}).Write(make([]byte, 1<<20))
		stalled := time.Since(began) - reads*pause
		if n != reads || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the write returned %d, %v", n, err)
		}
		if stalled < maxWriteStall || stalled > maxWriteStall+progressInterval {
			t.Errorf("the write ended %v after the last read", stalled)
		}
	})
}
