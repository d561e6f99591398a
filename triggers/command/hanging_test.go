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
		if !errors.Is(err, ErrHangs) || !errors.Is(again, ErrHangs) || time.Since(began) != lookTimeout {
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

func TestHangingSettingKeepsItsLastAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m memo[int]
		gone := errors.New("gone")
		for i, c := range []struct {
			takes time.Duration
			fails error
			want  int
			err   error
		}{
			{takes: time.Minute, err: ErrHangs},
			{takes: 2 * lookTimeout, want: 1},
			{takes: time.Minute, want: 1},
			{fails: gone, want: 3, err: gone},
			{takes: time.Minute, err: ErrHangs},
		} {
			got, err := m.lookAt("/share", func() (int, error) {
				time.Sleep(c.takes)
				return i, c.fails
			})
			if got != c.want || !errors.Is(err, c.err) {
				t.Errorf("look %d: %d, %v", i, got, err)
			}
			time.Sleep(time.Hour)
		}
	})
}
