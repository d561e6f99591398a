package waketest

import (
	"testing"

	"github.com/wakefs/wakefs/triggers/hosttest"
)

func TestReject(t *testing.T) {
	w := New(t, map[string]string{"/in/a": "x"})
	hosttest.Reject(t, w.Context, w.Arrive("/in/a"), func() string { return w.Host.Rejected["/in/a"] })
}

func TestSetProblem(t *testing.T) { hosttest.SetProblem(t, New(t, nil).Context) }

func TestHost(t *testing.T) {
	hosttest.Run(t, "../../hosttest/testdata", func(*testing.T) hosttest.Files { return NewHost(nil, nil) })
}
