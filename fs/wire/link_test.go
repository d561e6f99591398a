package wire

import (
	"bytes"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// TestLargeMessageOutlastsStall sends a message that keeps moving for four stall timeouts.
func TestLargeMessageOutlastsStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		var got bytes.Buffer
		done := make(chan struct{})
		go func() {
			defer close(done)
			for {
				if _, err := io.CopyN(&got, there, deadlinePart); err != nil {
					return
				}
				time.Sleep(time.Second)
			}
		}()

		frame := bytes.Repeat([]byte("sixteen bytes..."), deadlinePart)
		err := newLink(here, 4*time.Second).write(header{}, frame, []byte("bulk"))
		here.Close()
		<-done
		if err != nil || !bytes.Equal(got.Bytes(), append(frame, "bulk"...)) {
			t.Errorf("%d bytes have arrived: %v", got.Len(), err)
		}
	})
}
