package stripecache

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// A copy is one file, with a whole stripe or a part. It begins with a hash table of witnesses, in
// which a newer one replaces an older one in its slot. Then come the blocks of data, each followed
// by its CRC32C.
//
// The file's name has a random nonce. The name is part of each witness and checksum, as the block's
// number is of the checksum, so that neither is valid in another file or place.

const (
	blockSize    = 4 << 10
	checksumSize = 4
	witnessSize  = 8
	// bytesPerSlot is the number of a copy's bytes for which its table has one slot.
	bytesPerSlot = 1 << 10

	wholeName = "%x-%x-%x-%016x.stripe"
	partName  = "%x-%x-%x-%016x-%x-%x.stripe"
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)

	errChecksum = errors.New("a block has the wrong checksum")
)

// key names a range of a stripe.
type key struct {
	pg        fs.PGID
	stripe    fs.StripeID
	stripeLen int64 // bytes
	off, len  int64
}

func (k key) end() int64 { return k.off + k.len }

// whole returns the key of the whole stripe.
func (k key) whole() key { return key{k.pg, k.stripe, k.stripeLen, 0, k.stripeLen} }

func (k key) isWhole() bool { return k.len == k.stripeLen }

func (k key) valid() bool {
	return k.stripeLen <= fs.MaxStripe && 0 <= k.off && k.off < k.stripeLen && 0 < k.len && k.len <= k.stripeLen-k.off
}

// file names one copy.
type file struct {
	key
	nonce uint64
}

func (f file) name() string {
	if f.isWhole() {
		return fmt.Sprintf(wholeName, uint32(f.pg), uint64(f.stripe), f.len, f.nonce)
	}
	return fmt.Sprintf(partName, uint32(f.pg), uint64(f.stripe), f.stripeLen, f.nonce, f.off, f.len)
}

// parseName is the inverse of file.name.
func parseName(name string) (f file, ok bool) {
	_, err := fmt.Sscanf(name, partName, &f.pg, &f.stripe, &f.stripeLen, &f.nonce, &f.off, &f.len)
	if err != nil {
		_, err = fmt.Sscanf(name, wholeName, &f.pg, &f.stripe, &f.stripeLen, &f.nonce)
		f.key = f.whole()
	}
	return f, err == nil && f.name() == name && f.valid()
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

// read returns n bytes of the copy from off, or nil if it has no witness for them. A trusted copy
// needs none, and gets one.
func (f file) read(dir disk.FS, off, n int64, t testimony, trusted bool) (data []byte, err error) {
	in, err := dir.OpenFile(f.name(), disk.ReadWrite)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, in.Close()) }()

	found, err := f.hasWitness(in, t)
	if err != nil || !found && !trusted {
		return nil, err
	}
	if !found {
		w, at := f.witness(t)
		_, _ = in.WriteAt(w[:], at) // without it, a later epoch fetches the bytes again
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

// readAll returns all of the data, whatever the witnesses say.
func (f file) readAll(dir disk.FS) ([]byte, error) {
	in, err := disk.Open(dir, f.name())
	if err != nil {
		return nil, err
	}
	data, err := f.readBlocks(in, 0, f.len)
	return data, errors.Join(err, in.Close())
}
