package httpd

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"
)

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
	if cert.Leaf, err = x509.ParseCertificate(cert.Certificate[0]); err != nil { // GODEBUG may omit it
		return fmt.Errorf("certificate %s: %w", c.files[0], err)
	}
	c.current = &cert
	return nil
}

func (c *Certificate) get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.refreshLocked(); err != nil {
		c.log.Warn("the certificate has changed but cannot be loaded; the old one stays in use", "err", err)
	}
	return c.current, nil
}

// Validity returns the period of the certificate that the next client would get.
func (c *Certificate) Validity() (from, until time.Time) {
	cert, _ := c.get(nil) // it falls back to the old one
	return cert.Leaf.NotBefore, cert.Leaf.NotAfter
}
