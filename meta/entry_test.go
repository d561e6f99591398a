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

// TestEntryChanges pins the format entryChanges, which existing logs contain.
func TestEntryChanges(t *testing.T) {
	first, second := kv.NewOverlay(nil), kv.NewOverlay(nil)
	first.Set([]byte("inode 1"), []byte("old"))
	first.Set([]byte("inode 12"), []byte("file"))
	second.Set([]byte("inode 1"), []byte("new"))
	second.Delete([]byte("inode 13"))
	second.Set([]byte("name"), nil)
	e := newEntry(7, 300)
	e.txs = []accepted{{delta: first}, {delta: second}}
	e.encodeAsChanges(maxTxBytes)
	const golden = "\x02\x07\xac\x02" +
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

// TestObjectsAreLoggedAsChanges checks that release 0.2.0 could replay the log of a single node.
func TestObjectsAreLoggedAsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, log := nodeWithHeldLog(t, Options{OldFormat: true})
		m := openSession(t, n, "a")
		tx := createTx(t, m, fs.RootIno, "")
		if format := log.formatOf(t, m, tx); format != entryTxs {
			t.Errorf("the entry of a file without a name has format %d", format)
		}

		publish := &fs.Publish{Ino: tx.Ops[0].(*fs.Create).Ino, Parent: fs.RootIno, Name: "f"}
		if format := log.formatOf(t, m, &fs.Tx{Ops: []fs.Op{publish}}); format != entryChanges {
			t.Errorf("the entry has format %d", format)
		}
	})
}

// TestRevisedRuleIsLoggedAsChanges checks that release 0.4.0 could replay the log of a single node.
func TestRevisedRuleIsLoggedAsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, log := nodeWithHeldLog(t, Options{History: true})
		purge := &fs.Tx{Ops: []fs.Op{&fs.Purge{Ino: fs.RootIno}}}
		if format := log.formatOf(t, openSession(t, n, "a"), purge); format%entryKinds != entryChanges%entryKinds {
			t.Errorf("the entry has format %d", format)
		}
	})
}

// formatOf commits a Tx, and returns the format in which the log has received it.
func (l *heldLog) formatOf(t *testing.T, m fs.Meta, tx *fs.Tx) byte {
	t.Helper()
	if _, err := m.Propose(t.Context(), tx, fs.Committed); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return l.format
}
