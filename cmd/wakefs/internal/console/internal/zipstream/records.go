package zipstream

import (
	"encoding/binary"
	"math"
	"strings"
	"time"
	"unicode/utf8"
)

const (
	localSignature      = 0x04034b50
	descriptorSignature = 0x08074b50
	centralSignature    = 0x02014b50
	end64Signature      = 0x06064b50
	locatorSignature    = 0x07064b50
	endSignature        = 0x06054b50

	versionPlain = 20
	version64    = 45
	madeOnUnix   = 3<<8 | version64

	flagDescriptor = 1 << 3
	flagUTF8       = 1 << 11
	methodDeflate  = 8
	dosDirectory   = 0x10

	extra64   = 0x0001
	extraTime = 0x5455

	// see64 in a field says that a zip64 field has the number.
	see64 = math.MaxUint32
	// largeSize is the size from which an entry may need zip64 once it is framed.
	largeSize = see64 - 16<<20
)

// A record is built of little-endian numbers. One that does not fit sets all bits of its field.
type record []byte

func (r record) u16(n uint64) record {
	return binary.LittleEndian.AppendUint16(r, uint16(min(n, math.MaxUint16)))
}

func (r record) u32(n uint64) record {
	return binary.LittleEndian.AppendUint32(r, uint32(min(n, math.MaxUint32)))
}

func (r record) u64(n uint64) record { return binary.LittleEndian.AppendUint64(r, n) }

type entry struct {
	Header
	framed bool   // it is deflate, and a descriptor follows
	offset uint64 // of the local header
	packed uint64 // bytes in the archive
	crc    uint32
}

func (e *entry) isLarge() bool { return e.Size >= largeSize }

// appendCommon appends the fields that both headers have, from the version to the checksum.
func (e *entry) appendCommon(r record) record {
	var version, flags, method uint64 = versionPlain, 0, 0
	if e.isLarge() || e.offset >= see64 {
		version = version64
	}
	if e.framed {
		flags, method = flagDescriptor, methodDeflate
	}
	if utf8.ValidString(e.Name) {
		flags |= flagUTF8
	}
	return r.u16(version).u16(flags).u16(method).u32(dosTime(e.Modified)).u32(uint64(e.crc))
}

func dosTime(t time.Time) uint64 {
	year := min(max(t.Year()-1980, 0), 127)
	date := year<<9 | int(t.Month())<<5 | t.Day()
	return uint64(date)<<16 | uint64(t.Hour()<<11|t.Minute()<<5|t.Second()/2)
}

// timeField has the time in UTC, while that of DOS has no zone.
func (e *entry) timeField() record {
	const hasMtime = 1
	return append(record{}.u16(extraTime).u16(5), hasMtime).u32(uint64(max(e.Modified.Unix(), 0)))
}

func (e *entry) localHeader() record {
	size, extra := e.packed, e.timeField()
	if e.isLarge() {
		size, extra = see64, extra.u16(extra64).u16(16).u64(0).u64(0)
	}
	r := e.appendCommon(record{}.u32(localSignature)).u32(size).u32(size)
	r = r.u16(uint64(len(e.Name))).u16(uint64(len(extra)))
	return append(append(r, e.Name...), extra...)
}

func (e *entry) descriptor() record {
	r := record{}.u32(descriptorSignature).u32(uint64(e.crc))
	if e.isLarge() {
		return r.u64(e.packed).u64(uint64(e.Size))
	}
	return r.u32(e.packed).u32(uint64(e.Size))
}

func (e *entry) appendCentralHeader(r record) record {
	size, packed, extra := uint64(e.Size), e.packed, e.timeField()
	var wide record
	if e.isLarge() {
		wide = wide.u64(size).u64(packed)
		size, packed = see64, see64
	}
	if e.offset >= see64 {
		wide = wide.u64(e.offset)
	}
	if wide != nil {
		extra = append(extra.u16(extra64).u16(uint64(len(wide))), wide...)
	}
	attributes := uint64(e.Mode) << 16
	if strings.HasSuffix(e.Name, "/") {
		attributes |= dosDirectory
	}
	r = e.appendCommon(r.u32(centralSignature).u16(madeOnUnix)).u32(packed).u32(size)
	r = r.u16(uint64(len(e.Name))).u16(uint64(len(extra)))
	r = r.u16(0).u16(0).u16(0) // the comment's length, the disk, the internal attributes
	r = r.u32(attributes).u32(e.offset)
	return append(append(r, e.Name...), extra...)
}

// appendEnd appends the records that locate the central directory. All disk numbers are 0.
func appendEnd(r record, entries, start, size uint64) record {
	if entries >= math.MaxUint16 || start+size >= see64 {
		const rest = 44 // bytes of the record after its length
		r = r.u32(end64Signature).u64(rest).u16(madeOnUnix).u16(version64).u32(0).u32(0)
		r = r.u64(entries).u64(entries).u64(size).u64(start)
		r = r.u32(locatorSignature).u32(0).u64(start + size).u32(1)
	}
	r = r.u32(endSignature).u16(0).u16(0)
	return r.u16(entries).u16(entries).u32(size).u32(start).u16(0)
}
