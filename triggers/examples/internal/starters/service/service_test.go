package service

import (
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestHandle(t *testing.T) {
	w := waketest.New(t, map[string]string{"/inbox/a": "hello"})
	for _, status := range []int{201, 400} {
		w.Host.Serve = func(r wake.Request) (wake.Response, error) { // in place of the service
			if string(r.Body) != "hello" {
				t.Errorf("it sends %q", r.Body)
			}
			return wake.Response{Status: status}, nil
		}

		if err := Handle(w.Context, w.Arrive("/inbox/a")); (err == nil) != (status == 201) {
			t.Errorf("status %d gives %v", status, err)
		}
	}
}
