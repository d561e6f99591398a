package wire

import (
	"bytes"
	"context"
	"crypto/sha256"
	"math"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func TestHashExtent(t *testing.T) {
	stripe := bytes.Repeat([]byte("0123456789"), 10)
	m := NewMemory()
	l, err := m.Listen("chunk")
	if err != nil {
		t.Fatal(err)
	}
	serveOn(t, l, ServerOptions{}, func(s *Server) {
		s.ServeHashes(func(_ context.Context, e *fs.Extent, dst []byte) error {
			copy(dst, stripe[e.StripeOff:])
			return nil
		})
	})
	node := dialShards(t, quick(m.DialFrom("client")), "chunk").(fs.StripeHasher)

	got, err := node.HashExtent(t.Context(), &fs.Extent{Len: 97, StripeLen: 100, StripeOff: 3})
	if err != nil || got != sha256.Sum256(stripe[3:]) {
		t.Errorf("the hash is %x: %v", got, err)
	}

	for _, e := range []fs.Extent{
		{Len: 98, StripeLen: 100, StripeOff: 3},
		{Len: 0, StripeLen: 100},
		{Len: -1, StripeLen: 100},
		{Len: math.MaxInt64, StripeLen: 100, StripeOff: 3},
		{Len: 1, StripeLen: 100, StripeOff: math.MaxUint32},
		{Len: 1, StripeLen: fs.MaxStripe + 1},
	} {
		if _, err := node.HashExtent(t.Context(), &e); fs.KindOf(err) != fs.KindInvalid {
			t.Errorf("%+v: %v", e, err)
		}
	}
}
