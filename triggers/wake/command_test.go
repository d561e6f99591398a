package wake_test

import (
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestHoursOfProgressFitIntoTheLog(t *testing.T) {
	now, host := waketest.Time, waketest.NewHost(nil, nil)
	var log []string
	c := wake.NewContext(host, wake.Invocation{
		Started: now, Now: func() time.Time { return now }, Log: func(line string) { log = append(log, line) },
	})
	const frames = 2 * 3600 * 2
	host.Run = func(cmd *wake.Cmd) int {
		io.WriteString(cmd.Stderr, "a\r\nb\r\nc\r")
		io.WriteString(cmd.Stderr, "\n")
		for i := range frames {
			now = now.Add(time.Second / 2)
			fmt.Fprintf(cmd.Stderr, "frame %d\r", i+1)
		}
		return 0
	}
	if err := c.Command("x").Run(); err != nil {
		t.Fatal(err)
	}
	if n := len(log); n < 100 || n > 400 || !slices.Equal(log[:3], []string{"a", "b", "c"}) ||
		log[n-1] != fmt.Sprint("frame ", frames) {
		t.Errorf("%d lines, from %q to %q", n, log[:3], log[n-1])
	}
}
