package cleanup

import (
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestHandle(t *testing.T) {
	for age, isKept := range map[time.Duration]bool{maxAge - time.Hour: true, maxAge: false} {
		host := waketest.NewHost(map[string]string{"/scratch/a": "old"}, nil)
		c := wake.NewContext(host, wake.Invocation{Now: func() time.Time { return waketest.Time.Add(age) }})
		if err := Handle(c, wake.Event{Path: "/scratch/a"}); err != nil {
			t.Fatal(err)
		}

		if c.Exists("/scratch/a") != isKept {
			t.Errorf("after %v, the file is kept: %v", age, !isKept)
		}
	}
}
