package mount

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/kept"
	"github.com/wakefs/wakefs/mount/internal/smbd"
)

// This file has the records of handles and lock owners in kept memory.

type handleState uint8

const (
	openFile handleState = iota
	openDir
	lostFile
	heldFile // a placeholder, which the kernel has released
)

type handleRecord struct {
	number uint64
	ino    fs.Ino
	state  handleState
	flags  client.OpenFlags
	direct bool

	process uint32 // of a writer; 0 in a record of release 0.4.0

	uncached bool // false in a record of release 0.5.0 or earlier

	writer uint32 // 0 in a record of release 0.6.0 or earlier

	// Zero in a record of release 0.8.0 or earlier.
	opener    smbd.Kind
	abandoned bool
}

// keep records a handle, before the kernel learns of it.
func (h *handles) keep(fh uint64, o *handle) {
	if h.memory == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.keepLocked(fh, o)
}

// keepAgain updates the records of a file's handles.
func (h *handles) keepAgain(ino fs.Ino) {
	if h.memory == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for fh, o := range h.m {
		if o.ino() == ino {
			h.keepLocked(fh, o)
		}
	}
}

func (h *handles) keepLocked(fh uint64, o *handle) {
	state, flags := lostFile, client.OpenFlags(0)
	if o.held {
		state, flags = heldFile, o.file.Flags()
	} else if o.file != nil && o.file.Err() == nil {
		state, flags = openFile, o.file.Flags()
	} else if o.dir != nil {
		state = openDir
	}
	b := fs.AppendUint(make([]byte, 0, 32), fh)
	b = fs.AppendUint(b, o.ino())
	b = fs.AppendUint(b, state)
	b = fs.AppendUint(b, flags)
	b = fs.AppendBool(b, o.direct.Load())
	if state == openFile || state == heldFile {
		b = fs.AppendUint(b, o.file.Process())
		b = fs.AppendBool(b, o.uncached.Load())
		b = fs.AppendUint(b, o.writer.Load())
		b = fs.AppendUint(b, o.opener)
		b = fs.AppendBool(b, o.abandoned.Load())
	}
	o.record = h.memory.Put(o.record, kept.Handle, b)
}

func decodeHandle(b []byte) handleRecord {
	d := fs.Decoder{B: b}
	return handleRecord{
		number: d.Uint(), ino: fs.Ino(d.Uint()), state: handleState(d.Uint()), flags: client.OpenFlags(d.Uint()),
		direct: d.Bool(), process: d.Uint32(), uncached: d.Bool(), writer: d.Uint32(),
		opener: smbd.Kind(d.Uint()), abandoned: d.Bool(),
	}
}

func encodeOwner(ino fs.Ino, w owner, fh uint64) []byte {
	b := fs.AppendUint(make([]byte, 0, 32), ino)
	b = fs.AppendUint(b, w.id)
	b = fs.AppendBool(b, w.flock)
	return fs.AppendUint(b, fh)
}

// restore adds the owners of the previous process.
func (t *lockTable) restore() {
	for _, cell := range t.memory.Inherit(kept.LockOwner) {
		d := fs.Decoder{B: cell.Bytes()}
		ino, w, fh := fs.Ino(d.Uint()), owner{id: d.Uint(), flock: d.Bool()}, d.Uint()
		t.record(ino, w, fh)
		t.memory.Free(cell)
	}
}
