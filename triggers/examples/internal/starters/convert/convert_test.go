package convert

import (
	"testing"

	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestHandle(t *testing.T) {
	w := waketest.New(t, map[string]string{"/inbox/may/a.txt": "hello", "/inbox/b.txt": "\n"})
	for _, file := range []string{"/inbox/may/a.txt", "/inbox/b.txt"} {
		if err := Handle(w.Context, w.Arrive(file)); err != nil {
			t.Fatal(err)
		}
	}

	if got := w.Read("/outbox/may/a.txt"); got != "HELLO" {
		t.Errorf("the result is %q", got)
	}
	if w.Host.Rejected["/inbox/b.txt"] == "" {
		t.Error("an empty file is not rejected")
	}
}
