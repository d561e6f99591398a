package wal

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// TestLargeWrite fills the disk in the middle of a write, repeats the write, and reads it in parts.
func TestLargeWrite(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var logs []*raft.Log
	for i, size := range []int{1, syncStep/3 + 100_000, 1000} {
		logs = append(logs, &raft.Log{
			Index: uint64(i + 1), Term: 2, Data: bytes.Repeat([]byte("abc"), size), Extensions: []byte("ext"),
			AppendedAt: time.Unix(0, 7),
		})
	}

	d := disk.NewFaulty(disk.NewMem())
	steps := 0
	l, err := Open(d, Options{Progress: onAdvance(func() { steps++ })})
	must(err)
	d.FullAfter(syncStep + 1000)
	if err := l.StoreLogs(logs); !errors.Is(err, fs.KindNoSpace) || !l.IsEmpty() || steps != 1 {
		t.Fatalf("on a full disk, after %d steps: %v", steps, err)
	}
	d.Heal()
	must(l.StoreLogs(logs))
	must(l.Close())

	l, err = Open(d, Options{})
	must(err)
	defer l.Close()
	var got raft.Log
	for _, want := range logs {
		size, err := l.Peek(want.Index, 10, &got)
		must(err)
		if size != len(want.Data) || got.Term != 2 || !bytes.Equal(got.Data, want.Data[:min(size, 10)]) {
			t.Errorf("entry %d has %d bytes, and begins as %+v", want.Index, size, got)
		}
		r, err := l.OpenData(want.Index, &got)
		must(err)
		got.Data, err = io.ReadAll(r)
		if err != nil || !reflect.DeepEqual(&got, want) {
			t.Errorf("entry %d differs: %v", want.Index, err)
		}
	}

	r, err := l.OpenData(3, &got)
	must(err)
	d.Add(disk.Fault{Op: disk.OpRead, Rot: true, Count: 1})
	if b, err := io.ReadAll(r); fs.KindOf(err) != fs.KindCorrupt || len(b) == len(logs[2].Data) {
		t.Errorf("read %d bytes of a corrupt entry: %v", len(b), err)
	}
}

type onAdvance func()

func (f onAdvance) Advance() { f() }
