package wake_test

import (
	"errors"
	"io/fs"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestOutbound(t *testing.T) {
	w := waketest.New(t, nil)
	if _, err := w.HTTP(wake.Request{URL: "https://a.example.com/"}); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("without Serve: %v", err)
	}
	w.Host.Serve = func(r wake.Request) (wake.Response, error) { return wake.Response{Status: 200, Body: r.Body}, nil }
	before := w.Left()
	if res, err := w.HTTP(wake.Request{Body: []byte("hello")}); err != nil || string(res.Body) != "hello" {
		t.Errorf("%+v, %v", res, err)
	}
	if left := w.Left(); left.Read != before.Read-5 || left.Write != before.Write-5 || left.Ops != before.Ops-1 {
		t.Errorf("%+v is left of %+v", left, before)
	}
	if _, err := w.HTTP(wake.Request{Body: make([]byte, wake.MaxBody+1)}); !errors.Is(err, wake.ErrFileTooLarge) {
		t.Errorf("a huge body: %v", err)
	}
	if err := wake.End(w.Context); err != nil {
		t.Fatal(err)
	}
	_, err := w.HTTP(wake.Request{})
	_, err2 := w.Secret("a")
	if !errors.Is(err, fs.ErrClosed) || !errors.Is(err2, fs.ErrClosed) {
		t.Errorf("after the end: %v, %v", err, err2)
	}

	if c := wake.NewContext(w.Host, wake.Invocation{Key: "key"}); c.Key() != "key" {
		t.Errorf("the key is %q", c.Key())
	}
}

func TestBodyRange(t *testing.T) {
	w := waketest.New(t, map[string]string{"/f": "abcde"})
	w.Host.Serve = func(r wake.Request) (wake.Response, error) {
		return wake.Response{Status: 200, Body: r.Body}, nil
	}
	for at, want := range map[[2]int64]string{{0, 0}: "abcde", {1, 2}: "bc", {3, 0}: "de", {5, 0}: ""} {
		before := w.Left().Write
		res, err := w.HTTP(wake.Request{BodyFile: "/f", BodyOffset: at[0], BodyLength: at[1]})
		charged := before - w.Left().Write
		if err != nil || string(res.Body) != want || charged != int64(len(want)) {
			t.Errorf("%v: sent %q for %d bytes of the budget, %v", at, res.Body, charged, err)
		}
	}
	for _, r := range []wake.Request{
		{BodyFile: "/f", BodyOffset: -1}, {BodyFile: "/f", BodyLength: -1},
		{BodyFile: "/f", BodyOffset: 6}, {BodyFile: "/f", BodyOffset: 3, BodyLength: 3},
		{Body: []byte("abcde"), BodyOffset: 1},
	} {
		if _, err := w.HTTP(r); !errors.Is(err, fs.ErrInvalid) {
			t.Errorf("%+v: %v", r, err)
		}
	}
}
