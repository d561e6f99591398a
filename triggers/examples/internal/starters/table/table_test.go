package table

import (
	"testing"

	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestHandle(t *testing.T) {
	w := waketest.New(t, map[string]string{"/inbox/a,b": "hello", "/tables/arrivals.csv": "earlier\n"})
	if err := Handle(w.Context, w.Arrive("/inbox/a,b")); err != nil {
		t.Fatal(err)
	}

	const sum = "2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824"
	if got := w.Read("/tables/arrivals.csv"); got != "earlier\n2026-01-02 03:04:05,\"/inbox/a,b\",5,"+sum+"\n" {
		t.Errorf("the table is %q", got)
	}
}
