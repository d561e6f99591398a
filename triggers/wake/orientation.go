package wake

import (
	"encoding/binary"
	"image"
	"io"

	"golang.org/x/image/draw"
	"golang.org/x/image/math/f64"
)

// orientation returns the EXIF orientation of an image, 1 to 8. It returns 1 if the EXIF data is
// missing or malformed, which should not prevent a thumbnail.
func orientation(f io.ReaderAt, find findEXIF) int {
	if find == nil {
		return 1
	}
	r := fieldReader{f}
	start := find(r)
	head := r.at(start, 8) // a TIFF header: byte order, 42, offset of the first directory
	var order binary.ByteOrder = binary.BigEndian
	if string(head[:2]) == "II" {
		order = binary.LittleEndian
	}
	if order.Uint16(head[2:]) != 42 {
		return 1
	}
	dir := start + int64(order.Uint32(head[4:]))
	for i := range int64(order.Uint16(r.at(dir, 2))) {
		const tag, short = 0x112, 3
		e := r.at(dir+2+12*i, 12) // tag, type, count, value
		if order.Uint16(e) != tag {
			continue
		}
		if v := order.Uint16(e[8:]); order.Uint16(e[2:]) == short && v >= 1 && v <= 8 {
			return int(v)
		}
		break
	}
	return 1
}

// findEXIF returns the offset of an image's EXIF data, or absent.
type findEXIF func(r fieldReader) int64

// absent is an offset around which all fields are zero.
const absent = -1 << 20

// fieldReader reads small fields of a file at given offsets. After an error it returns zeros.
type fieldReader struct{ io.ReaderAt }

func (r fieldReader) at(off int64, n int) []byte {
	field := make([]byte, n)
	if read, _ := r.ReadAt(field, off); read < n {
		clear(field)
	}
	return field
}

const exifMark = "Exif\x00\x00"

func exifInJPEG(r fieldReader) int64 {
	return 10 + findSegment(r, func(s []byte) bool { return s[1] == 0xe1 && string(s[4:]) == exifMark })
}

// findSegment returns the offset of the first segment of a JPEG whose first ten bytes match.
func findSegment(r fieldReader, matches func(start []byte) bool) int64 {
	for off := int64(2); ; { // segments: 0xff, marker, length (including itself)
		s := r.at(off, 10)
		size := int64(binary.BigEndian.Uint16(s[2:]))
		switch {
		case s[0] != 0xff || s[1] == 0xda || size < 2: // 0xda: start of scan
			return absent
		case s[1] == 0xff: // padding
			off++
			continue
		case matches(s):
			return off
		}
		off += 2 + size
	}
}

func exifInPNG(r fieldReader) int64 {
	for off := int64(8); ; { // chunks: data length, name, data, checksum
		s := r.at(off, 8)
		switch string(s[4:]) {
		case "eXIf":
			return off + 8
		case "IEND", "\x00\x00\x00\x00":
			return absent
		}
		off += 12 + int64(binary.BigEndian.Uint32(s))
	}
}

func exifInWebP(r fieldReader) int64 {
	// chunks: name, data length, data padded to an even length
	for off := int64(12); ; {
		s := r.at(off, 8)
		if s[0] == 0 {
			return absent
		}
		size := int64(binary.LittleEndian.Uint32(s[4:]))
		if string(s[:4]) == "EXIF" {
			off += 8
			if string(r.at(off, 6)) == exifMark { // some encoders add the JPEG prefix
				off += 6
			}
			return off
		}
		off += 8 + size + size&1
	}
}

func exifInTIFF(fieldReader) int64 { return 0 }

// upright rotates and mirrors an image to undo an EXIF orientation.
func upright(img image.Image, orientation int) image.Image {
	if orientation == 1 {
		return img
	}
	size := img.Bounds().Size()
	w, h := float64(size.X), float64(size.Y)
	toUpright := [...]f64.Aff3{ // the factors of x, y and 1 for the new x, and then for the new y
		2: {-1, 0, w, 0, 1, 0}, 3: {-1, 0, w, 0, -1, h}, 4: {1, 0, 0, 0, -1, h},
		5: {0, 1, 0, 1, 0, 0}, 6: {0, -1, h, 1, 0, 0}, 7: {0, -1, h, -1, 0, w}, 8: {0, 1, 0, -1, 0, w},
	}[orientation]
	if orientation >= 5 {
		size.X, size.Y = size.Y, size.X
	}
	dst := image.NewRGBA(image.Rectangle{Max: size})
	draw.NearestNeighbor.Transform(dst, toUpright, img, img.Bounds(), draw.Src, nil)
	return dst
}
