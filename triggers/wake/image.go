package wake

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"image"
	"image/color"
	_ "image/gif" // registers its format
	"image/jpeg"
	"image/png"
	"io"
	"runtime/debug"
	"strings"

	"golang.org/x/image/bmp"
	"golang.org/x/image/draw"
	_ "golang.org/x/image/tiff" // registers its format
	_ "golang.org/x/image/webp" // registers its format
)

// MaxPixels is the size of the largest image that Thumbnail decodes, in pixels. The decoded image,
// at 1 to 15 bytes per pixel, must also fit in the memory budget. A small file that claims to be a
// huge image thus causes an error instead of killing the worker.
const MaxPixels = 64 << 20

// Thumbnail writes a scaled-down copy of the image src to dst. The longer side of the copy is at
// most max pixels; a smaller image keeps its size. The copy is rotated according to the EXIF
// orientation.
//
// The thumbnail of a JPEG is a JPEG. The thumbnail of a PNG, GIF (first frame), WebP, TIFF or BMP
// is a PNG. dst inherits the owner and permissions of src, as described at [Context.WriteFileFrom].
//
// Thumbnail returns ErrFormat if src is not in one of these formats, and ErrImageTooLarge if it
// exceeds MaxPixels or the memory budget.
func (c *Context) Thumbnail(src, dst string, max int) error {
	if max < 1 {
		return pathErr("thumbnail", src, fmt.Errorf("max %d: %w", max, ErrFormat))
	}
	f, err := c.Open(src)
	if err != nil {
		return err
	}
	defer f.Close()
	img, format, err := c.decodeImage(f)
	if err != nil {
		return pathErr("thumbnail", src, err)
	}
	small := upright(shrink(img, max), orientation(inPlace{f}, imageFormats[format].exif))

	w, err := c.CreateFrom(dst, src)
	if err != nil {
		return err
	}
	if format == "jpeg" {
		err = jpeg.Encode(w, small, &jpeg.Options{Quality: 85})
	} else {
		err = png.Encode(w, small)
	}
	return cmp.Or(err, w.Close())
}

// imageFormats has the formats that Thumbnail can read, by their names in package image.
var imageFormats = map[string]struct {
	copies int64    // of the image, which the decoder holds at once
	exif   findEXIF // nil if the format has no EXIF data
}{
	"jpeg": {1, exifInJPEG}, "png": {1, exifInPNG}, "gif": {1, nil},
	"webp": {2, exifInWebP}, "tiff": {2, exifInTIFF}, "bmp": {1, nil},
}

// Package bmp registers only the files whose reserved bytes are zero, although it reads the others.
func init() { image.RegisterFormat("bmp", "BM", bmp.Decode, bmp.DecodeConfig) }

// unknownImage explains why a file that starts with these 12 bytes cannot be decoded.
func unknownImage(head []byte) string {
	if string(head[4:8]) == "ftyp" {
		switch brand := string(head[8:12]); {
		case strings.HasPrefix(brand, "avi"):
			return "AVIF is not supported; save it as JPEG"
		case strings.HasPrefix(brand, "he") || strings.HasPrefix(brand, "mif") || strings.HasPrefix(brand, "msf"):
			return "HEIC is not supported; save it as JPEG, or set the phone's camera format to “most compatible”"
		}
	}
	return "not a JPEG, PNG, GIF, WebP, TIFF or BMP image"
}

// decodeImage returns the image in f, and the name of its format.
func (c *Context) decodeImage(f *File) (image.Image, string, error) {
	fromStart := func() io.Reader {
		return struct { // package image would hide the ReadAt of a reader that lacks Peek
			*bufio.Reader
			io.ReaderAt
		}{bufio.NewReader(io.NewSectionReader(inPlace{f}, 0, f.Size())), inPlace{f}}
	}
	head := make([]byte, 12)
	if _, err := (inPlace{f}).ReadAt(head, 0); err != nil && err != io.EOF {
		return nil, "", err
	}
	cfg, format, err := image.DecodeConfig(fromStart())
	if imageFormats[format].copies == 0 {
		err = errors.New(unknownImage(head))
	}
	if err != nil {
		return nil, "", fmt.Errorf("%w: %w", ErrFormat, err)
	}
	size := bytesPerPixel(cfg.ColorModel) * imageFormats[format].copies
	if format == "jpeg" {
		size = jpegBytesPerPixel(f)
	}
	if format == "tiff" { // the decoder copies its buffer as it grows
		switch cfg.ColorModel {
		case color.RGBA64Model:
			size = size * 5 / 4
		case color.NRGBAModel, color.NRGBA64Model: // the file is as large as the decoded image
			size = size * 11 / 8
		}
	}
	pixels := int64(cfg.Width) * int64(cfg.Height)
	if budget := c.inv.Budget.Memory / 4 * 3; pixels > MaxPixels || pixels*size > budget {
		return nil, "", fmt.Errorf("%w: %d × %d needs %d MiB of memory; "+
			"the limits are %d pixels and 3/4 of the memory budget",
			ErrImageTooLarge, cfg.Width, cfg.Height, pixels*size>>20, MaxPixels)
	}
	if pixels*size >= largeAlloc {
		debug.FreeOSMemory()
	}
	img, _, err := image.Decode(fromStart())
	if err != nil {
		return nil, "", fmt.Errorf("%w: %w", ErrFormat, err)
	}
	return img, format, nil
}

// largeAlloc is the allocation size, in bytes, that justifies collecting garbage first. The node
// kills a worker that exceeds its memory budget, even if the excess is garbage.
const largeAlloc = 8 << 20

// inPlace gives a decoder random access to the file, without which that of TIFF would buffer all of
// it in memory. Small reads, as of package zip, are served from the file's read-ahead buffer.
type inPlace struct{ *File }

func (f inPlace) ReadAt(p []byte, off int64) (int, error) {
	if len(p) >= largeAlloc {
		debug.FreeOSMemory() // the decoder collects such reads in a series of growing buffers
	}
	if _, err := f.Seek(off, io.SeekStart); err != nil {
		return 0, io.ErrUnexpectedEOF // a negative offset is the fault of the file, not of reading
	}
	n, err := io.ReadFull(f.File, p)
	if err == io.ErrUnexpectedEOF {
		err = io.EOF
	}
	return n, err
}

func bytesPerPixel(m color.Model) int64 {
	if _, ok := m.(color.Palette); ok {
		return 1
	}
	switch m {
	case color.GrayModel:
		return 1
	case color.Gray16Model:
		return 2
	case color.YCbCrModel:
		return 3
	case color.RGBA64Model, color.NRGBA64Model:
		return 8
	}
	return 4
}

// jpegBytesPerPixel returns the decoder's memory use per pixel: one byte per sample, plus four for
// its coefficient if the image is progressive. The start-of-frame segment gives the number of
// samples per pixel, 1 to 4.
func jpegBytesPerPixel(f *File) int64 {
	const limit = 15
	r := fieldReader{inPlace{f}}
	frame := r.at(findSegment(r, func(s []byte) bool { return 0xc0 <= s[1] && s[1] <= 0xc2 }), 12)
	if frame[0] == 0 {
		return limit
	}
	samples := int64(frame[9])
	if samples == 3 && frame[11] == 0x22 { // 4:2:0 chroma subsampling
		samples = 2 // 1.5, rounded up
	}
	if frame[1] == 0xc2 {
		samples *= 5
	}
	return samples
}

func shrink(img image.Image, side int) image.Image {
	b := img.Bounds()
	longer := max(b.Dx(), b.Dy())
	if longer <= side {
		return img
	}
	scaled := func(length int) int { return max(1, (length*side+longer/2)/longer) }
	dst := image.NewRGBA(image.Rect(0, 0, scaled(b.Dx()), scaled(b.Dy())))
	draw.ApproxBiLinear.Scale(dst, dst.Bounds(), img, b, draw.Src, nil)
	return dst
}
