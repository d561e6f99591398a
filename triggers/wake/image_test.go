package wake_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"image"
	"image/color"
	"image/draw"
	"image/gif"
	"image/jpeg"
	"image/png"
	"io"
	"strings"
	"testing"

	"golang.org/x/image/bmp"
	"golang.org/x/image/tiff"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

var (
	red, green = color.RGBA{220, 0, 0, 255}, color.RGBA{0, 160, 0, 255}
	blue, grey = color.RGBA{0, 0, 220, 255}, color.RGBA{90, 90, 90, 255}
)

// quarters returns an image with four colors: red and green above blue and gray.
func quarters(w, h int) *image.RGBA {
	m := image.NewRGBA(image.Rect(0, 0, w, h))
	for i, c := range []color.RGBA{red, green, blue, grey} {
		at := image.Pt(i%2*w/2, i/2*h/2)
		draw.Draw(m, image.Rectangle{at, at.Add(image.Pt(w/2, h/2))}, image.NewUniform(c), image.Point{}, draw.Src)
	}
	return m
}

// corners names the colors of the corners, row by row.
func corners(m image.Image) (names string) {
	b := m.Bounds()
	for _, p := range []image.Point{{3, 3}, {b.Dx() - 4, 3}, {3, b.Dy() - 4}, {b.Dx() - 4, b.Dy() - 4}} {
		r, g, bl, _ := m.At(b.Min.X+p.X, b.Min.Y+p.Y).RGBA()
		switch limit := max(r, g, bl); {
		case min(r, g, bl) > limit/2:
			names += "x"
		case r == limit:
			names += "r"
		case g == limit:
			names += "g"
		default:
			names += "b"
		}
	}
	return names
}

// exifOf returns EXIF data in which the orientation follows another tag.
func exifOf(orientation byte) string {
	return "MM\x00*\x00\x00\x00\x08\x00\x02\x01\x00\x00\x04\x00\x00\x00\x01\x00\x00\x00\x50\x01\x12\x00\x03\x00\x00\x00\x01\x00" + string(orientation) + "\x00\x00\x00\x00\x00\x00"
}

// withOrientation puts EXIF data into a JPEG.
func withOrientation(photo []byte, orientation byte) string {
	exif := "Exif\x00\x00" + exifOf(orientation)
	segment := binary.BigEndian.AppendUint16([]byte("\xff\xe1"), uint16(len(exif)+2))
	return string(photo[:2]) + string(segment) + exif + string(photo[2:])
}

func TestThumbnailUpright(t *testing.T) {
	var b bytes.Buffer
	if err := jpeg.Encode(&b, quarters(80, 40), nil); err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"rgbx", "grxb", "xbgr", "bxrg", "rbgx", "brxg", "xgbr", "gxrb"} {
		for _, longer := range []int{40, 80} { // scaled down, and at full size
			w := waketest.New(t, map[string]string{"/p.jpg": withOrientation(b.Bytes(), byte(i+1))})
			if err := w.Thumbnail("/p.jpg", "/t.jpg", longer); err != nil {
				t.Fatal(err)
			}
			m, format, err := image.Decode(strings.NewReader(w.Read("/t.jpg")))
			if err != nil || format != "jpeg" {
				t.Fatal(format, err)
			}
			if got := corners(m); got != want || max(m.Bounds().Dx(), m.Bounds().Dy()) != longer ||
				(m.Bounds().Dx() < longer) != (i >= 4) {
				t.Errorf("orientation %d: %s, %v; want %s", i+1, got, m.Bounds(), want)
			}
		}
	}
}

// TestThumbnailEXIFInOtherFormats checks that EXIF data is found in formats other than JPEG, and
// that malformed data is ignored.
func TestThumbnailEXIFInOtherFormats(t *testing.T) {
	var p bytes.Buffer
	if err := png.Encode(&p, quarters(80, 40)); err != nil {
		t.Fatal(err)
	}
	chunk := func(data string) string { // inserts a chunk after the PNG header
		b := binary.BigEndian.AppendUint32(nil, uint32(len(data)))
		b = append(b, "eXIf"+data...)
		return p.String()[:33] + string(binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b[4:]))) + p.String()[33:]
	}
	riff := func(data string) string {
		return greenWebP + "EXIF" + string(binary.LittleEndian.AppendUint32(nil, uint32(len(data)))) + data
	}
	var b bytes.Buffer
	if err := tiff.Encode(&b, quarters(80, 40), nil); err != nil {
		t.Fatal(err)
	}
	// The encoder writes no orientation. Overwrite the SamplesPerPixel tag, which the decoder
	// ignores.
	turned := strings.Replace(b.String(), "\x15\x01\x03\x00\x01\x00\x00\x00\x04", "\x12\x01\x03\x00\x01\x00\x00\x00\x06", 1)
	for name, tt := range map[string]struct {
		content string
		tall    bool
	}{
		"png": {chunk(exifOf(6)), true}, "webp": {riff(exifOf(8)), true},
		"webp, marked": {riff("Exif\x00\x00" + exifOf(5)), true}, "tiff": {turned, true},
		"no such orientation": {chunk(exifOf(9)), false}, "cut": {chunk(exifOf(6)[:20]), false}, "empty": {chunk(""), false},
		"no TIFF": {riff(strings.Repeat("x", 40)), false},
	} {
		w := waketest.New(t, map[string]string{"/p": tt.content})
		if err := w.Thumbnail("/p", "/t", 20); err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		m, _, err := image.Decode(strings.NewReader(w.Read("/t")))
		if err != nil || m.Bounds().Dy() > m.Bounds().Dx() != tt.tall {
			t.Errorf("%s: %v, %v", name, m.Bounds(), err)
		}
	}
}

// greenWebP is a lossless image of 80 × 40 pixels in one color.
const greenWebP = "RIFF\x1a\x00\x00\x00WEBPVP8L\x0d\x00\x00\x00/O\xc0\x09\x00(h\x01\x0a\xd0\xff\x02\x00\x00"

func TestThumbnailFormats(t *testing.T) {
	for name, encode := range map[string]func(io.Writer, image.Image) error{
		"gif":  func(w io.Writer, m image.Image) error { return gif.Encode(w, m, nil) },
		"tiff": func(w io.Writer, m image.Image) error { return tiff.Encode(w, m, nil) },
		"bmp":  bmp.Encode,
		"png":  png.Encode,
	} {
		var b bytes.Buffer
		if err := encode(&b, quarters(80, 40)); err != nil {
			t.Fatal(err)
		}
		thumbnailOf(t, name, b.String(), "rgbx")
		if name == "bmp" {
			copy(b.Bytes()[6:], "used")
			thumbnailOf(t, "bmp with reserved bytes", b.String(), "rgbx")
		}
	}
	thumbnailOf(t, "webp", greenWebP, "gggg")
}

func thumbnailOf(t *testing.T, name, content, want string) {
	t.Helper()
	w := waketest.New(t, map[string]string{"/p": content})
	if err := w.Thumbnail("/p", "/t", 20); err != nil {
		t.Errorf("%s: %v", name, err)
		return
	}
	m, format, err := image.Decode(strings.NewReader(w.Read("/t")))
	if err != nil || format != "png" || m.Bounds() != image.Rect(0, 0, 20, 10) || corners(m) != want {
		t.Errorf("%s: %s, %v, %s, %v", name, format, m.Bounds(), corners(m), err)
	}
}

// TestThumbnailMemoryBudget checks that an image is decoded only if it fits in the memory budget.
func TestThumbnailMemoryBudget(t *testing.T) {
	var small, large bytes.Buffer
	if err := errors.Join(png.Encode(&small, image.NewGray(image.Rect(0, 0, 1000, 1000))),
		png.Encode(&large, quarters(1000, 1000))); err != nil {
		t.Fatal(err)
	}
	host := waketest.NewHost(map[string]string{"/grey.png": small.String(), "/colours.png": large.String()}, nil)
	budget := waketest.Budget
	budget.Memory = 4 << 20
	c := wake.NewContext(host, wake.Invocation{Budget: budget})
	if err := c.Thumbnail("/colours.png", "/t.png", 10); !errors.Is(err, wake.ErrImageTooLarge) {
		t.Error(err)
	}
	if err := c.Thumbnail("/grey.png", "/t.png", 10); err != nil {
		t.Error(err)
	}
	budget.Memory = 8 << 20
	c = wake.NewContext(host, wake.Invocation{Budget: budget})
	if err := c.Thumbnail("/colours.png", "/t.png", 10); err != nil {
		t.Error(err)
	}
}

// TestThumbnailStreamsTIFF checks that a TIFF, whose directory may be at its end, is read once and
// not buffered in memory.
func TestThumbnailStreamsTIFF(t *testing.T) {
	var b bytes.Buffer
	if err := tiff.Encode(&b, quarters(1200, 1000), nil); err != nil {
		t.Fatal(err)
	}
	w := waketest.New(t, map[string]string{"/p.tif": b.String()})
	before := w.Left()
	if err := w.Thumbnail("/p.tif", "/t.png", 20); err != nil {
		t.Fatal(err)
	}
	after := w.Left()
	if read, ops := before.Read-after.Read, before.Ops-after.Ops; read > int64(b.Len())*3/2 || ops > 25 {
		t.Errorf("read %d bytes of %d in %d operations", read, b.Len(), ops)
	}
}

// TestThumbnailCountsTIFFCopies checks that the memory estimate includes the TIFF decoder's copies.
func TestThumbnailCountsTIFFCopies(t *testing.T) {
	var b bytes.Buffer
	if err := tiff.Encode(&b, image.NewRGBA64(image.Rect(0, 0, 500, 500)), nil); err != nil {
		t.Fatal(err)
	}
	host := waketest.NewHost(map[string]string{"/deep.tif": b.String()}, nil)
	for memory, want := range map[int64]error{6 << 20: wake.ErrImageTooLarge, 7 << 20: nil} {
		budget := waketest.Budget
		budget.Memory = memory
		c := wake.NewContext(host, wake.Invocation{Budget: budget})
		if err := c.Thumbnail("/deep.tif", "/t.png", 10); !errors.Is(err, want) {
			t.Errorf("%d MiB: %v", memory>>20, err)
		}
	}
}
