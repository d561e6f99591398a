package writelog

import (
	"errors"
	"reflect"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/kept"
)

// The records of version 1, for inode 7.
const (
	stateRecord = "\x07\x01\x00\x01\x02tx\x00"
	aWrite      = "\x07\x02\x06\x01\x08\x01\x01\x0a\x06\x03"
)

// load returns the Log of a memory with these records, and a buffer of 64 bytes with the ID 1.
func load(t *testing.T, state, write string) (*Log, error) {
	m, err := kept.New()
	if err != nil {
		t.Fatal(err)
	}
	m.PutBlock(nil, kept.Buffer, nil, 64)
	m.Put(nil, kept.File, []byte(state))
	m.Put(nil, kept.Write, []byte(write))
	fd, err := unix.Dup(m.FD())
	if err = errors.Join(err, m.Close()); err == nil {
		m, err = kept.Open(fd)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = m.Close() })
	return Load(m)
}

func TestRecordsOfVersion1(t *testing.T) {
	l, err := load(t, stateRecord, aWrite)
	if err != nil {
		t.Fatal(err)
	}
	state, writes, _ := l.Open(7).Restore()
	want := []Write{{Request: 2, Time: 3, Appends: true, Moved: 4, Pieces: []Piece{{Buffer: 1, Off: 5, Pos: 6, Len: 3}}}}
	if state != (State{Unannounced: true, KeepTimes: true, Deferred: "tx"}) || !reflect.DeepEqual(writes, want) {
		t.Errorf("got %+v and %+v", state, writes)
	}
}

func FuzzLoad(f *testing.F) {
	f.Add(stateRecord, aWrite)
	f.Add(stateRecord, aWrite[:len(aWrite)-1]+"\x7f")
	f.Fuzz(func(t *testing.T, state, write string) {
		l, err := load(t, state, write)
		if err != nil {
			return
		}
		_, writes, buffers := l.Open(7).Restore()
		for _, w := range writes {
			for _, p := range w.Pieces {
				if b := buffers[p.Buffer]; b == nil || p.Pos+p.Len > len(b.Bytes()) {
					t.Errorf("%+v is in no buffer", p)
				}
			}
		}
		l.Restored()
	})
}
