package console

import (
	"testing"
	"testing/synctest"
	"time"
)

// queriesIn counts the queries of a stream that runs for an hour.
func queriesIn(cost time.Duration, outdated, news bool) (n int) {
	var p pace
	for end := time.Now().Add(time.Hour); time.Now().Before(end); time.Sleep(refreshEvery) {
		if p.ready(outdated) {
			begun := time.Now()
			time.Sleep(cost)
			p.ended(begun, news, maxIdle)
			n++
		}
	}
	return n
}

func TestPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if n := queriesIn(time.Millisecond, false, true); n < 3500 {
			t.Errorf("cheap states that change are read only %d times in an hour", n)
		}
		if n := queriesIn(time.Millisecond, true, false); n < 3500 {
			t.Errorf("the states of rows that change are read only %d times in an hour", n)
		}
		if n := queriesIn(time.Millisecond, false, false); n < 400 || n > 460 {
			t.Errorf("states that stay the same are read %d times in an hour", n)
		}
		if busy := time.Duration(queriesIn(time.Second, true, true)) * time.Second; busy > 3*time.Minute {
			t.Errorf("costly states take %v of an hour", busy)
		}
		if n := queriesIn(time.Minute, true, true); n < 30 {
			t.Errorf("queries that wait for a leader are made only %d times in an hour", n)
		}
	})
}
