// Package checksum computes and verifies the checksums of S3, and encodes them as a file's digest.
package checksum

import (
	"crypto/sha1"
	"crypto/sha256"
	"hash"
	"hash/crc32"
	"hash/crc64"
	"strings"
	"sync"

	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

// Algorithm is a kind of checksum that clients may choose. The values are stored.
type Algorithm uint8

// The algorithms.
const (
	None Algorithm = iota
	CRC32
	CRC32C
	CRC64NVME
	SHA1
	SHA256
	algorithmEnd
)

// nvme is the reversed polynomial of CRC-64/NVME.
const nvme = 0x9a6c9329ac4bc9b5

var nvmeTable = sync.OnceValue(func() *crc64.Table { return crc64.MakeTable(nvme) })

var algorithms = [algorithmEnd]struct {
	name, header string
	size         int    // bytes
	polynomial   uint64 // of a CRC, reversed
	new          func() hash.Hash
}{
	CRC32: {"CRC32", "X-Amz-Checksum-Crc32", 4, crc32.IEEE, func() hash.Hash { return crc32.NewIEEE() }},
	CRC32C: {"CRC32C", "X-Amz-Checksum-Crc32c", 4, crc32.Castagnoli,
		func() hash.Hash { return crc32.New(crc32.MakeTable(crc32.Castagnoli)) }},
	CRC64NVME: {"CRC64NVME", "X-Amz-Checksum-Crc64nvme", 8, nvme, func() hash.Hash { return crc64.New(nvmeTable()) }},
	SHA1:      {"SHA1", "X-Amz-Checksum-Sha1", sha1.Size, 0, sha1.New},
	SHA256:    {"SHA256", "X-Amz-Checksum-Sha256", sha256.Size, 0, sha256.New},
}

// ParseAlgorithm returns the algorithm with a name in any case, or None for no name.
func ParseAlgorithm(name string) (Algorithm, error) {
	for a := range algorithmEnd {
		if strings.EqualFold(a.String(), name) {
			return a, nil
		}
	}
	return None, fault.InvalidRequest.New(
		"the checksum algorithm %q is not supported; use CRC32, CRC32C, CRC64NVME, SHA1 or SHA256", name)
}

func (a Algorithm) String() string { return algorithms[a].name }

// Header returns the name of the header that carries such a checksum.
func (a Algorithm) Header() string { return algorithms[a].header }

// Size returns the length of a checksum in bytes.
func (a Algorithm) Size() int { return algorithms[a].size }

// Composite reports whether the checksum of an object in parts is one of their checksums, given the
// type that the client prefers. Only CRCs can be combined into that of the whole content.
func (a Algorithm) Composite(preferred string) bool {
	return a == SHA1 || a == SHA256 || (a == CRC32 || a == CRC32C) && preferred != "FULL_OBJECT"
}

// appendCRC returns the CRC of two pieces of data from their CRCs and the length of the second.
// Appending n bytes multiplies the first CRC by x^(8n), modulo the polynomial.
func (a Algorithm) appendCRC(first, second uint64, n int64) uint64 {
	polynomial, one := algorithms[a].polynomial, uint64(1)<<(8*a.Size()-1) // the bits are reversed
	times := func(p, q uint64) (product uint64) {
		for bit := one; bit != 0; bit >>= 1 {
			if p&bit != 0 {
				product ^= q
			}
			q = q>>1 ^ polynomial*(q&1)
		}
		return product
	}
	for power := one >> 8; n > 0; n, power = n>>1, times(power, power) {
		if n&1 != 0 {
			first = times(first, power)
		}
	}
	return first ^ second
}
