package httpd

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestCertificateIsReadAgain(t *testing.T) {
	file := filepath.Join(t.TempDir(), "both.pem")
	write := func(serial int64, whole bool) {
		public, private, _ := ed25519.GenerateKey(nil)
		template := &x509.Certificate{SerialNumber: big.NewInt(serial), NotAfter: time.Unix(serial, 0)}
		cert, _ := x509.CreateCertificate(nil, template, template, public, private)
		key, _ := x509.MarshalPKCS8PrivateKey(private)
		b := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})
		if whole {
			b = append(b, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
		}
		if os.WriteFile(file, b, 0o600) != nil || os.Chtimes(file, time.Time{}, time.Unix(serial, 0)) != nil {
			t.Fatal("cannot write", file)
		}
	}
	write(1, true)
	c, err := LoadCertificate(file, file, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		serial, want int64
		whole        bool
	}{{2, 1, false}, {3, 3, true}} {
		write(step.serial, step.whole)
		if _, until := c.Validity(); until.Unix() != step.want {
			t.Errorf("after writing certificate %d, it is valid until %v", step.serial, until)
		}
		if cert, err := c.get(nil); err != nil || cert.Leaf.SerialNumber.Int64() != step.want {
			t.Errorf("after writing certificate %d: %v, want %d; %v", step.serial, cert.Leaf.SerialNumber, step.want, err)
		}
	}
}
