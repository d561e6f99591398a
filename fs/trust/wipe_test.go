package trust

import (
	"encoding/base64"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/disk"
)

func TestWipe(t *testing.T) {
	n := startNode(t, t.TempDir())
	if err := errors.Join(n.write(), n.Wipe(), n.write()); err != nil {
		t.Fatal(err)
	}
	stored, err := disk.ReadFile(n.dir, file, maxState)
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range [][]byte{n.Key, n.Sessions} {
		if strings.Contains(string(stored), `"`+base64.StdEncoding.EncodeToString(key)+`"`) {
			t.Errorf("a key was not deleted:\n%s", stored)
		}
	}
	if _, err := Open(n.dir, n.node, nil, time.Now); !errors.Is(err, ErrWiped) {
		t.Errorf("the next start: %v", err)
	}
	if err := NewGeneration(n.dir); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(n.dir, n.node, nil, time.Now); err != nil {
		t.Errorf("a start after recover: %v", err)
	}
}

func TestOnlyOwnAuthorityVerifiesSuccessor(t *testing.T) {
	const system = "system"
	old, anonymous := startNode(t, t.TempDir()), startNode(t, t.TempDir())
	if err := errors.Join(old.write(), anonymous.IssueCertificate(system)); err != nil {
		t.Fatal(err)
	}
	at, verified, err := Successor(t.Context(), old.dir, system, []string{anonymous.addr})
	if at != anonymous.addr || verified || err != nil {
		t.Errorf("another authority: %q, verified: %v, %v", at, verified, err)
	}

	dir := t.TempDir()
	data, err := disk.OpenReal(dir)
	if err != nil {
		t.Fatal(err)
	}
	stored, err := disk.ReadFile(old.dir, file, maxState)
	if err := errors.Join(err, disk.WriteFile(data, file, stored), NewGeneration(data), data.Close()); err != nil {
		t.Fatal(err)
	}
	next := startNode(t, dir)
	at, verified, err = Successor(t.Context(), old.dir, system, []string{anonymous.addr, next.addr})
	if at != next.addr || !verified || err != nil {
		t.Errorf("a later generation: %q, verified: %v, %v", at, verified, err)
	}
}
