package command

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestHangingPathIsLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, began := make(chan struct{}), time.Now()
		answers := func() (int, error) { return 1, nil }
		_, err := lookAt("/nfs", func() (int, error) {
			<-server
			return 0, nil
		})
		_, again := lookAt("/nfs", answers)
		if !errors.Is(err, errHangs) || !errors.Is(again, errHangs) || time.Since(began) != patience {
			t.Errorf("after %v: %v, and then %v", time.Since(began), err, again)
		}
		if n, err := lookAt("/opt", answers); n != 1 || err != nil {
			t.Errorf("another path: %d, %v", n, err)
		}

		close(server)
		synctest.Wait()
		if n, err := lookAt("/nfs", answers); n != 1 || err != nil {
			t.Errorf("once it answers: %d, %v", n, err)
		}
	})
}
