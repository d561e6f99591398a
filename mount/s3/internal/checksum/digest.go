package checksum

import (
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"strconv"

	"github.com/wakefs/wakefs/fs"
)

// Digest is what S3 tells about an object's content.
type Digest struct {
	// MD5 is that of the content or, if Parts is not 0, of the parts' MD5s.
	MD5   [md5.Size]byte
	Parts int

	Algorithm Algorithm
	Composite bool // Sum is the checksum of the parts' checksums
	Sum       string
}

// Encode returns the digest as an fs.Attr.Digest: the MD5, two bytes for Parts, one each for
// Algorithm and Composite, and Sum.
func (d *Digest) Encode() string {
	b := binary.BigEndian.AppendUint16(append(make([]byte, 0, fs.MaxDigest), d.MD5[:]...), uint16(d.Parts))
	return string(append(fs.AppendBool(append(b, byte(d.Algorithm)), d.Composite), d.Sum...))
}

// Decode is the inverse of Encode. It leaves out a checksum of a kind that it does not know.
func Decode(s string) (d Digest, ok bool) {
	if len(s) < md5.Size+4 {
		return d, false
	}
	s = s[copy(d.MD5[:], s):]
	d.Parts = int(s[0])<<8 | int(s[1])
	if a := Algorithm(s[2]); a < algorithmEnd && a.Size() == len(s)-4 {
		d.Algorithm, d.Composite, d.Sum = a, s[3] != 0, s[4:]
	}
	return d, true
}

// Of returns the digest of a file or folder. For a file that S3 did not write, it makes one up that
// changes with the content. That has one part, which tells clients that its ETag is not an MD5.
func Of(a *fs.Attr) Digest {
	if a.IsDir() {
		return Digest{MD5: md5.Sum(nil)}
	}
	if d, ok := Decode(a.Digest); ok {
		return d
	}
	var b [32]byte
	return Digest{MD5: md5.Sum(fs.AppendInt(fs.AppendUint(fs.AppendUint(b[:0], a.Ino), a.DataVersion), a.Mtime)), Parts: 1}
}

// AppendETag appends the ETag without its quotes.
func (d *Digest) AppendETag(b []byte) []byte {
	b = hex.AppendEncode(b, d.MD5[:])
	if d.Parts > 0 {
		b = strconv.AppendInt(append(b, '-'), int64(d.Parts), 10)
	}
	return b
}

// ETag returns the ETag in quotes.
func (d *Digest) ETag() string {
	return string(append(d.AppendETag(append(make([]byte, 0, 40), '"')), '"'))
}

// Checksum returns Sum as the protocol writes it.
func (d *Digest) Checksum() string {
	s := base64.StdEncoding.EncodeToString([]byte(d.Sum))
	if d.Composite {
		s += "-" + strconv.Itoa(d.Parts)
	}
	return s
}

// Type returns the protocol's name for what the checksum covers.
func (d *Digest) Type() string {
	if d.Composite {
		return "COMPOSITE"
	}
	return "FULL_OBJECT"
}

// Part is one part of an object.
type Part struct {
	Digest
	Size int64
}

// Join returns the digest of an object from its parts. Unless a is None, each must have such a
// checksum, and unless composite is set, it must be a CRC.
func Join(parts []Part, a Algorithm, composite bool) Digest {
	d, md5s := Digest{Parts: len(parts), Algorithm: a, Composite: composite && a != None}, md5.New()
	for i := range parts {
		md5s.Write(parts[i].MD5[:])
	}
	md5s.Sum(d.MD5[:0])
	if d.Composite {
		sums := algorithms[a].new()
		for i := range parts {
			sums.Write([]byte(parts[i].Sum))
		}
		d.Sum = string(sums.Sum(nil))
	} else if a != None {
		var crc uint64
		for i := range parts {
			var b [8]byte
			copy(b[8-a.Size():], parts[i].Sum)
			crc = a.appendCRC(crc, binary.BigEndian.Uint64(b[:]), parts[i].Size)
		}
		d.Sum = string(binary.BigEndian.AppendUint64(nil, crc)[8-a.Size():])
	}
	return d
}
