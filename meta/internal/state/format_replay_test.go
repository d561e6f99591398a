package state

import (
	"compress/gzip"
	"hash/crc32"
	"io"
	"os"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// TestReplayIsExact executes the Txs that release 0.4.0 accepted in the tests of this package. Each
// must change what it did then, or a node that is upgraded after a crash would get another state
// than it had acknowledged. If this fails, a rule has changed without asking txContext.revised.
//
// The file has the name and the bytes of each log. A log has each Tx, followed by sumOfChanges.
func TestReplayIsExact(t *testing.T) {
	testkit.Slow(t)
	f, err := os.Open("testdata/released/60de0a81.txs.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	unzipped, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	logs := fs.Decoder{}
	if logs.B, err = io.ReadAll(unzipped); err != nil || len(logs.B) == 0 {
		t.Fatal("no logs: ", err)
	}
	for len(logs.B) > 0 && logs.Err == nil {
		name := logs.String()
		replay(t, name, fs.Decoder{B: logs.Bytes()})
	}
	if logs.Err != nil {
		t.Fatal(logs.Err)
	}
}

func replay(t *testing.T, name string, log fs.Decoder) {
	v, m := kv.NewMem(), &Machine{Replay: true}
	if err := Format(v, 1000); err != nil {
		t.Fatal(err)
	}
	for i := 0; len(log.B) > 0; i++ {
		var tx fs.Tx
		tx.Decode(&log)
		want := log.Uint32()
		changes := kv.NewOverlay(v)
		_, _, err := m.Run(changes, &tx)
		if err = orElse(log.Err, err); err != nil || sumOfChanges(changes) != want {
			t.Errorf("log %s: Tx %d, with %T, has another outcome: %v", name, i, tx.Ops[0], err)
			return
		}
		changes.Flush(v)
	}
}

func sumOfChanges(changes *kv.Overlay) uint32 {
	var all []byte
	changes.Changes(func(k, v []byte, deleted bool) bool {
		all = fs.AppendBytes(all, k)
		all = fs.AppendBytes(all, v)
		all = fs.AppendBool(all, deleted)
		return true
	})
	return crc32.ChecksumIEEE(all)
}
