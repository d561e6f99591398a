package worker

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestHangingSandboxTestBlocksNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var test sandboxTest
		disk := make(chan []string)
		probe := func() ([]string, error) { return <-disk, nil }
		expect := func(paths, want error, takes time.Duration) {
			t.Helper()
			began := time.Now()
			if _, err := test.result(probe, func() error { return paths }); err != want || time.Since(began) != takes {
				t.Errorf("after %v: %v, want %v", time.Since(began), err, want)
			}
		}

		expect(ErrPathHangs, ErrPathHangs, 0)
		time.Sleep(2 * retestAfter)
		expect(nil, errTestHangs, testWait)
		expect(nil, errTestHangs, 0)

		disk <- []string{"layer"}
		time.Sleep(2 * retestAfter)
		expect(nil, nil, 0)
	})
}
