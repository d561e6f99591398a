package mqtt

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// announce handles a file, with a broker that has these replies. It returns what that received.
func announce(t *testing.T, replies string) (received string, err error) {
	In, Server, TLS, Topic, User = "/in", "mqtt.example.com:8883", true, "new", "me"
	w := waketest.New(t, map[string]string{"/in/a b": "text"})
	w.Host.Secrets = map[string]string{Password: "a password"}
	w.Host.Accept = func(p *waketest.Peer) {
		io.WriteString(p, replies)
		data, _ := io.ReadAll(p)
		if p.TLS() {
			received = string(data)
		}
	}
	err = Handle(w.Context, w.Arrive("/in/a b"))
	return received, err
}

const hello = "\x10\x33\x00\x04MQTT\x04\xc2\x00\x3c\x00\x17wakefs00112233445566778\x00\x02me\x00\x0aa password"

func TestPublishes(t *testing.T) {
	got, err := announce(t, "\x20\x02\x00\x00"+"\x40\x02\x00\x01")
	want := hello + "\x32\x7a\x00\x03new\x00\x01" +
		`{"id":"` + waketest.Key + `","path":"/in/a b","size":4,"time":"2026-01-02T03:04:05Z","uri":"/in/a%20b"}` + "\xe0\x00"
	if err != nil || got != want {
		t.Errorf("%v\ngot  %q\nwant %q", err, got, want)
	}
}

func TestWaitsForUnavailableBroker(t *testing.T) {
	for code, waits := range map[string]bool{"\x03": true, "\x05": false} {
		if _, err := announce(t, "\x20\x02\x00"+code); errors.As(err, new(*wake.RetryError)) != waits {
			t.Errorf("code %q: %#v", code, err)
		}
	}
}

func TestFailsWithoutAcknowledgement(t *testing.T) {
	if got, err := announce(t, "\x20\x02\x00\x05"); err == nil || !strings.Contains(err.Error(), "code 5") || got != hello {
		t.Errorf("a wrong login: %v; sent %q", err, got)
	}
	if _, err := announce(t, "\x20\x02\x00\x00"+"HTTP"); err == nil {
		t.Error("the message was not acknowledged, but the call succeeded")
	}
}
