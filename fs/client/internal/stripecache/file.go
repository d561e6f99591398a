package stripecache

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// A copy is one file. It begins with a hash table of witnesses, in which a newer one replaces an
// older one in its slot. Then come the stripe's blocks, each followed by its CRC32C.
//
// The file's name has a random nonce. The name is part of each witness and checksum, as the block's
// number is of the checksum, so that neither is valid in another file or place.

const (
	blockSize    = 4 << 10
	checksumSize = 4
	witnessSize  = 8
	// bytesPerSlot is the number of a stripe's bytes for which its table has one slot.
	bytesPerSlot = 1 << 10

	nameFormat = "%x-%x-%x-%016x.stripe"
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)

	errChecksum = errors.New("a block has the wrong checksum")
)

// key names a stripe.
type key struct {
	pg     fs.PGID
	stripe fs.StripeID
	len    int64 // bytes
}

func keyOf(e *fs.Extent) key { return key{e.PG, e.Stripe, int64(e.StripeLen)} }

// file names one copy of a stripe.
type file struct {
	key
	nonce uint64
}

func (f file) name() string {
	return fmt.Sprintf(nameFormat, uint32(f.pg), uint64(f.stripe), f.len, f.nonce)
}

// parseName is the inverse of file.name.
func parseName(name string) (f file, ok bool) {
	_, err := fmt.Sscanf(name, nameFormat, &f.pg, &f.stripe, &f.len, &f.nonce)
	return f, err == nil && f.name() == name && 0 < f.len && f.len <= fs.MaxStripe
}

func (k key) slots() int64 { return k.len/bytesPerSlot + 1 }

// blockAt returns the offset of a block in the file.
func (k key) blockAt(block int64) int64 {
	return k.slots()*witnessSize + block*(blockSize+checksumSize)
}

// size returns the length of the file.
func (k key) size() int64 {
	blocks := (k.len + blockSize - 1) / blockSize
	return k.blockAt(0) + k.len + blocks*checksumSize
}

// witness says that a copy has the bytes of one extent of one state of a file.
type witness [witnessSize]byte

// testimony is what a witness is made from, apart from the copy's name.
type testimony [10]int64

func testimonyOf(a *fs.Attr, e *fs.Extent) testimony {
	return testimony{
		int64(a.Ino), int64(a.DataVersion), a.Btime, a.Ctime, a.Mtime, a.Size,
		e.Off, e.Len, int64(e.StripeOff), int64(e.Stripe),
	}
}

// witness returns a witness, and the offset of its slot.
func (f file) witness(t testimony) (w witness, at int64) {
	b := []byte(f.name())
	for _, n := range t {
		b = binary.LittleEndian.AppendUint64(b, uint64(n))
	}
	sum := sha256.Sum256(b)
	slot := binary.LittleEndian.Uint64(sum[witnessSize:]) % uint64(f.slots())
	return witness(sum[:witnessSize]), int64(slot) * witnessSize
}

// checksum returns that of a block. seed is the CRC of the file's name.
func checksum(seed uint32, block int64, data []byte) uint32 {
	return crc32.Update(seed+uint32(block), castagnoli, data)
}

func (f file) seed() uint32 { return crc32.Checksum([]byte(f.name()), castagnoli) }

// write creates the file, with one witness.
func (f file) write(dir disk.FS, data []byte, t testimony) error {
	b := make([]byte, f.blockAt(0), f.size())
	w, at := f.witness(t)
	copy(b[at:], w[:])
	seed := f.seed()
	for block := int64(0); len(data) > 0; block++ {
		part := data[:min(len(data), blockSize)]
		b = append(b, part...)
		b = binary.LittleEndian.AppendUint32(b, checksum(seed, block, part))
		data = data[len(part):]
	}
	out, err := dir.OpenFile(f.name(), disk.ReadWrite|disk.Create|disk.Exclusive)
	if err != nil {
		return err
	}
	_, err = out.WriteAt(b, 0)
	return errors.Join(err, out.Close())
}

// read returns n bytes of the stripe from off, or nil if the copy has no witness for them. A
// trusted copy needs none, and gets one.
func (f file) read(dir disk.FS, off, n int64, t testimony, trusted bool) (data []byte, err error) {
	in, err := dir.OpenFile(f.name(), disk.ReadWrite)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, in.Close()) }()
	want, at := f.witness(t)
	var got witness
	if _, err := in.ReadAt(got[:], at); err != nil {
		return nil, err
	}
	if got != want && !trusted {
		return nil, nil
	}
	if got != want {
		_, _ = in.WriteAt(want[:], at) // without it, a later epoch fetches the stripe again
	}
	return f.readBlocks(in, off, n)
}

func (f file) readBlocks(in disk.File, off, n int64) ([]byte, error) {
	first := off / blockSize
	end := min(f.blockAt((off+n+blockSize-1)/blockSize), f.size())
	raw := make([]byte, end-f.blockAt(first))
	if _, err := in.ReadAt(raw, f.blockAt(first)); err != nil {
		return nil, err
	}
	data := raw[:0] // the blocks move up over the checksums
	seed := f.seed()
	for block := first; len(raw) > 0; block++ {
		part := raw[:min(len(raw)-checksumSize, blockSize)]
		if binary.LittleEndian.Uint32(raw[len(part):]) != checksum(seed, block, part) {
			return nil, errChecksum
		}
		raw = raw[len(part)+checksumSize:]
		data = append(data, part...)
	}
	return data[off%blockSize:][:n], nil
}

// readAll returns the whole stripe, whatever the witnesses say.
func (f file) readAll(dir disk.FS) ([]byte, error) {
	in, err := disk.Open(dir, f.name())
	if err != nil {
		return nil, err
	}
	data, err := f.readBlocks(in, 0, f.len)
	return data, errors.Join(err, in.Close())
}
