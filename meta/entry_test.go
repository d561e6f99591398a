package meta

import (
	"bytes"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// changesOf decodes changes into an empty overlay.
func changesOf(b []byte) (*kv.Overlay, error) {
	o := kv.NewOverlay(nil)
	d := fs.Decoder{B: b}
	return o, decodeChanges(&d, o)
}

func dump(o *kv.Overlay) string {
	var b bytes.Buffer
	o.Changes(func(k, v []byte, deleted bool) bool {
		fmt.Fprintf(&b, "%q %q %v\n", k, v, deleted)
		return true
	})
	return b.String()
}

// TestEntryChanges pins the format of an entry, which existing logs contain.
func TestEntryChanges(t *testing.T) {
	first, second := kv.NewOverlay(nil), kv.NewOverlay(nil)
	first.Set([]byte("inode 1"), []byte("old"))
	first.Set([]byte("inode 12"), []byte("file"))
	second.Set([]byte("inode 1"), []byte("new"))
	second.Delete([]byte("inode 13"))
	second.Set([]byte("name"), nil)
	e := newEntry(7, 300)
	e.txs = []accepted{{delta: first}, {delta: second}}
	e.encode()
	const golden = "\x06\x07\xac\x02" +
		"\x00\x07inode 1\x01\x03new" +
		"\x07\x012\x01\x04file" +
		"\x07\x013\x00" +
		"\x00\x04name\x01\x00"
	if string(e.data) != golden {
		t.Fatalf("the entry is\n%q, was\n%q", e.data, golden)
	}
	d, err := decodeEntry([]byte(golden))
	if err != nil || d.term != 7 || d.number != 300 || !d.changes {
		t.Fatalf("%+v, %v", d, err)
	}
	got, err := changesOf(d.rest.B)
	if err != nil {
		t.Fatal(err)
	}
	const want = `"inode 1" "new" false
"inode 12" "file" false
"inode 13" "" true
"name" "" false
`
	if dump(got) != want {
		t.Errorf("changes\n%s, want\n%s", dump(got), want)
	}
}

// FuzzEntry decodes arbitrary bytes as an entry. If that succeeds, its changes must survive a round
// trip.
func FuzzEntry(f *testing.F) {
	f.Add([]byte("\x02\x07\xac\x02\x00\x07inode 1\x01\x03new\x07\x012\x00"))
	f.Add([]byte("\x01\x01\x01"))
	f.Fuzz(func(t *testing.T, b []byte) {
		d, err := decodeEntry(b)
		if err != nil || !d.changes {
			return
		}
		o, err := changesOf(d.rest.B)
		if err != nil {
			return
		}
		again, err := changesOf(appendChanges(nil, o))
		if err != nil || dump(again) != dump(o) {
			t.Errorf("%q means\n%s, and written again\n%s, %v", b, dump(o), dump(again), err)
		}
	})
}

// TestSingleNodeLogsChanges checks that no later release has to execute a Tx as this one does.
func TestSingleNodeLogsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, log := nodeWithHeldLog(t, Options{})
		mustCreate(t, openSession(t, n, "a"), "f", fs.Committed)
		synctest.Wait()
		if holdsTxs([]byte{log.format}) {
			t.Errorf("the entry has format %d", log.format)
		}
	})
}
