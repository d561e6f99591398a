// Package httpd runs the HTTP servers of a node, S3 and the console, with limits on their
// connections and a certificate that can be renewed.
package httpd

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"
)

// Limits of connections.
const (
	maxConnections = 1024 // more wait to be accepted
	maxHeaders     = 32 << 10
	headerTimeout  = 10 * time.Second
	idleTimeout    = 30 * time.Second
	drainTimeout   = 5 * time.Second // for the running requests when the server stops
)

// Serve serves requests from l, over TLS unless cert is nil, until ctx ends. It closes l, and
// returns when all requests have ended.
func Serve(ctx context.Context, l net.Listener, cert *Certificate, h http.Handler, log *slog.Logger) error {
	places := make(chan struct{}, maxConnections)
	l = limitedListener{l, places, ctx.Done()}
	if cert != nil {
		l = tls.NewListener(l, &tls.Config{GetCertificate: cert.get, NextProtos: []string{"http/1.1"}})
	}
	requests, abandon := context.WithCancel(context.WithoutCancel(ctx))
	defer abandon()
	var connections sync.WaitGroup
	server := &http.Server{
		Handler:        reportPanics(h, log),
		MaxHeaderBytes: maxHeaders, ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout,
		// Only their size counts, since S3 has a header for each key of metadata.
		MaxHeaderValueCount: maxHeaders,

		ErrorLog:    slog.NewLogLogger(log.Handler(), slog.LevelDebug), // mostly failed handshakes
		BaseContext: func(net.Listener) context.Context { return requests },
		ConnState: func(_ net.Conn, state http.ConnState) {
			if state == http.StateNew {
				connections.Add(1)
			} else if state == http.StateClosed {
				<-places
				connections.Done()
			}
		},
	}
	defer context.AfterFunc(ctx, func() { _ = l.Close() })() // that ends Serve
	err := server.Serve(l)
	if ctx.Err() != nil {
		err = nil
	}
	drain, cancel := context.WithTimeout(requests, drainTimeout)
	defer cancel()
	_ = server.Shutdown(drain) // the requests that remain are cut off next
	abandon()
	err = errors.Join(err, server.Close())
	connections.Wait()
	return err
}

// limitedListener takes a place for each connection.
type limitedListener struct {
	net.Listener
	places  chan struct{}
	closing <-chan struct{}
}

func (l limitedListener) Accept() (net.Conn, error) {
	select {
	case l.places <- struct{}{}:
	case <-l.closing:
		return nil, net.ErrClosed
	}
	c, err := l.Listener.Accept()
	if err != nil {
		<-l.places
		return nil, err
	}
	return &timedConn{Conn: c}, nil
}
