package s3

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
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
func (s *Server) Serve(ctx context.Context, l net.Listener, cert *Certificate) error {
	places := make(chan struct{}, maxConnections)
	l = limitedListener{l, places, ctx.Done()}
	if cert != nil {
		l = tls.NewListener(l, &tls.Config{GetCertificate: cert.get, NextProtos: []string{"http/1.1"}})
	}
	requests, abandon := context.WithCancel(context.WithoutCancel(ctx))
	defer abandon()
	var connections sync.WaitGroup
	server := &http.Server{
		Handler: s, MaxHeaderBytes: maxHeaders, ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout,
		ErrorLog:    slog.NewLogLogger(s.o.Log.Handler(), slog.LevelDebug), // mostly failed handshakes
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

// limitedListener takes a place for each connection. Unlike netutil.LimitListener it does not wrap
// them, which would keep net/http from closing one gently after an early response.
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
	}
	return c, err
}

// Certificate is a TLS certificate and its key, which are read again when their files change.
type Certificate struct {
	files [2]string
	log   *slog.Logger

	mu       sync.Mutex
	current  *tls.Certificate
	modified [2]time.Time
}

// LoadCertificate reads a certificate chain and its key from PEM files.
func LoadCertificate(certFile, keyFile string, log *slog.Logger) (*Certificate, error) {
	c := &Certificate{files: [2]string{certFile, keyFile}, log: log}
	return c, c.refreshLocked()
}

func (c *Certificate) refreshLocked() error {
	var modified [2]time.Time
	for i, name := range c.files {
		if info, err := os.Stat(name); err == nil { // else loading says why
			modified[i] = info.ModTime()
		}
	}
	if c.current != nil && modified == c.modified {
		return nil
	}
	c.modified = modified
	cert, err := tls.LoadX509KeyPair(c.files[0], c.files[1])
	if err != nil {
		return fmt.Errorf("certificate %s with key %s: %w", c.files[0], c.files[1], err)
	}
	c.current = &cert
	return nil
}

func (c *Certificate) get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.refreshLocked(); err != nil {
		c.log.Warn("the S3 certificate has changed but cannot be loaded; the old one stays in use", "err", err)
	}
	return c.current, nil
}
