package worker

import (
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/internal/testhost"
	"github.com/wakefs/wakefs/triggers/wake"
)

// listeningHost receives the output while the script runs.
type listeningHost struct {
	*testhost.Host
	heard []byte
}

func (h *listeningHost) Output(text []byte) { h.heard = append(h.heard, text...) }

// TestRetryAdvice checks what an Outcome says about the next attempt.
func TestRetryAdvice(t *testing.T) {
	pool := newPool(t)
	prog := compile(t, `//wake:on arrive /**
package main

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

type wrapper struct{ err error }

func (w wrapper) Error() string { return "wrapped" }
func (w wrapper) Unwrap() error {
	if w.err == nil {
		panic("no cause")
	}
	return w.err
}

func Handle(c *wake.Context, e wake.Event) error {
	no := errors.New("no")
	switch e.Name {
	case "never":
		return fmt.Errorf("parse: %w", wake.Permanent(no))
	case "later":
		return wrapper{wake.RetryAfter(time.Duration(e.Size), nil)}
	case "bad wrapper":
		return wrapper{}
	case "like a budget":
		return errors.New("read budget of 1MiB exceeded")
	case "ops":
		for {
			c.Exists("/")
		}
	case "chatty":
		fmt.Println(strings.Repeat("x", 100000))
		c.Log("the end")
	}
	return wake.Permanent(nil)
}
`)
	host := &listeningHost{Host: testhost.New(nil)}
	for _, tt := range []struct {
		name  string
		delay time.Duration
		want  Outcome
	}{
		{"never", 0, Outcome{Result: Failed, Reason: "parse: no", Permanent: true}},
		{"later", 30 * time.Second, Outcome{Result: Failed, Reason: "wrapped", RetryAfter: 30 * time.Second}},
		{"later", -time.Second, Outcome{Result: Failed, Reason: "wrapped", RetryAfter: 100 * time.Millisecond}},
		{"later", 1000 * time.Hour, Outcome{Result: Failed, Reason: "wrapped", RetryAfter: 24 * time.Hour}},
		{"bad wrapper", 0, Outcome{Result: Failed, Reason: "wrapped"}},
		{"like a budget", 0, Outcome{Result: Failed, Reason: "read budget of 1MiB exceeded"}},
		{"chatty", 0, Outcome{Result: Succeeded}},
		{"ops", 0, Outcome{Result: Exceeded, Reason: "ops budget of 1000 exceeded", Permanent: true}},
	} {
		o, err := pool.Invoke(t.Context(), prog, wake.Event{Name: tt.name, Size: int64(tt.delay)}, 1, tight, host)
		got := Outcome{Result: o.Result, Reason: o.Reason, Permanent: o.Permanent, RetryAfter: o.RetryAfter}
		if err != nil || got != tt.want {
			t.Errorf("%s: %+v, %v", tt.name, got, err)
		}
	}
	if !strings.HasSuffix(string(host.heard), "x\nthe end\n") {
		t.Errorf("the host has not received the output beyond the limit, but %d bytes", len(host.heard))
	}
}
