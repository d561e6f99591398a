package dispatch

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/run/egress"
	"github.com/wakefs/wakefs/triggers/script"
)

// neverDurable is a session that loses what it has accepted.
type neverDurable struct{ fs.Meta }

func (neverDurable) Sync(context.Context) error { return fs.KindUnavailable }

func TestNoRequestBeforeEarlierCallsAreDurable(t *testing.T) {
	var sent atomic.Bool
	srv := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		sent.Store(true)
	}))
	defer srv.Close()
	out, err := egress.NewOutbound([]string{srv.URL})
	must(t, err)
	defer out.Close()
	d := newCluster(t).d
	d.o.HTTP = out
	d.o.Meta = neverDurable{d.o.Meta}
	source := "//wake:on arrive /none\n//wake:allow http " + srv.URL + "\n" + transfer
	prog, err := script.Compile("t", map[string]string{"t.go": source})
	must(t, err)
	trigger := registry.Registration(prog)
	call := []fs.Invocation{{Event: fs.Event{Path: srv.URL}}}
	err = d.local.Attempt(t.Context(), &trigger, prog, call, new(funcapi.Entry), nil).Err
	if _, usesNoAttempt := errors.AsType[*run.FailoverError](err); !usesNoAttempt || sent.Load() {
		t.Errorf("sent: %t; %v", sent.Load(), err)
	}
}

func TestNoConnectionBeforeEarlierCallsAreDurable(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer server.Close()
	address := server.Addr().String()
	out, err := egress.NewOutbound(nil)
	must(t, err)
	defer out.Close()
	must(t, out.AllowTCP([]string{address}))

	d := newCluster(t).d
	d.o.HTTP = out
	d.o.Meta = neverDurable{d.o.Meta}
	prog, err := script.Compile("t", map[string]string{"t.go": "//wake:on arrive /none\n//wake:allow tcp " + address + `
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	_, err := c.Dial(e.Path)
	return err
}
`})
	must(t, err)

	trigger := registry.Registration(prog)
	call := []fs.Invocation{{Event: fs.Event{Path: address}}}
	err = d.local.Attempt(t.Context(), &trigger, prog, call, new(funcapi.Entry), nil).Err
	if _, usesNoAttempt := errors.AsType[*run.FailoverError](err); !usesNoAttempt {
		t.Errorf("the call has connected, or used an attempt: %v", err)
	}
}
