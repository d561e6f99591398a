package photosort

import (
	"bytes"
	"encoding/binary"
	"math/rand"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// photo returns the start of a JPEG with an EXIF date in the given byte order.
func photo(order binary.AppendByteOrder, date string) string {
	tiff := []byte("MM\x00*\x00\x00\x00\x08")
	if order.String() == "LittleEndian" {
		tiff = []byte("II*\x00\x08\x00\x00\x00")
	}
	entry := func(tag, typ uint16, count, value uint32) {
		tiff = order.AppendUint16(tiff, tag)
		tiff = order.AppendUint16(tiff, typ)
		tiff = order.AppendUint32(tiff, count)
		tiff = order.AppendUint32(tiff, value)
	}
	tiff = order.AppendUint16(tiff, 1) // at 8
	entry(tagExif, 4, 1, 26)
	tiff = order.AppendUint32(tiff, 0)
	tiff = order.AppendUint16(tiff, 1) // at 26
	entry(tagTaken, 2, 20, 44)
	tiff = order.AppendUint32(tiff, 0)
	tiff = append(tiff, date+"\x00"...) // at 44
	jpeg := []byte("\xff\xd8\xff\xe0\x00\x04JF\xff\xe1")
	jpeg = binary.BigEndian.AppendUint16(jpeg, uint16(2+6+len(tiff)))
	jpeg = append(jpeg, "Exif\x00\x00"...)
	return string(append(jpeg, tiff...)) + "\xff\xda and the picture"
}

func TestHandle(t *testing.T) {
	sample, err := os.ReadFile("testdata/may.jpg")
	if err != nil {
		t.Fatal(err)
	}
	w := waketest.New(t, map[string]string{
		"/camera/1/may.jpg": string(sample), "/camera/june.JPG": photo(binary.LittleEndian, "2024:06:30 23:59:59"),
		"/camera/2/june.JPG": photo(binary.BigEndian, "2024:06:01 00:00:00"), "/camera/none.jpg": "\xff\xd8\xff\xda",
		"/camera/wrong.jpg": photo(binary.BigEndian, "2024:13:01 00:00:00"), "/camera/empty.jpg": "",
		"/camera/film.mov": "\x00\x00",
		"/camera/-phone\n\xff.HEIC": "\x00\x00\x00\x24ftypheic infe Exif\x00\x00\x00\x00\x15infe" + photo(binary.BigEndian,
			"2024:06:02 00:00:00"),
		"/camera/raw.nef": photo(binary.LittleEndian, "2024:06:03 00:00:00")[18:],
	})
	for _, name := range []string{
		"/camera/1/may.jpg", "/camera/june.JPG", "/camera/2/june.JPG", "/camera/none.jpg", "/camera/wrong.jpg",
		"/camera/empty.jpg", "/camera/gone.jpg", "/camera/film.mov", "/camera/-phone\n\xff.HEIC", "/camera/raw.nef",
	} {
		if err := Handle(w.Context, w.Arrive(name)); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{
		"/albums/2026/05/may.jpg", "/albums/2024/06/june.JPG", "/albums/2024/06/june-2.JPG", "/albums/undated/none.jpg",
		"/albums/undated/wrong.jpg", "/camera/empty.jpg", "/camera/film.mov", "/albums/2024/06/-phone\n\xff.HEIC",
		"/albums/2024/06/raw.nef",
	} {
		if !w.Exists(name) {
			t.Errorf("%s does not exist", name)
		}
	}
	if len(w.Files()) != 9 {
		t.Error(w.Files())
	}
}

// TestCardImportedTwice checks that no photo is kept twice, and that none is lost to another with
// the same name and size.
func TestCardImportedTwice(t *testing.T) {
	one, other := photo(binary.BigEndian, "2024:06:01 00:00:00"), photo(binary.BigEndian, "2024:06:02 00:00:00")
	w := waketest.New(t, nil)
	for range 2 {
		for _, content := range []string{one, other} {
			w.Write("/camera/IMG_0011.JPG", content)
			if err := Handle(w.Context, w.Arrive("/camera/IMG_0011.JPG")); err != nil {
				t.Fatal(err)
			}
		}
	}
	files := w.Files()
	if len(files) != 2 || files["/albums/2024/06/IMG_0011.JPG"] != one || files["/albums/2024/06/IMG_0011-2.JPG"] != other {
		t.Errorf("%q", files)
	}
	if logs := w.Logs(); len(logs) != 4 ||
		logs[3] != "/camera/IMG_0011.JPG removed: duplicate of /albums/2024/06/IMG_0011-2.JPG" {
		t.Errorf("%q", logs)
	}
	// The owner of this photo may be unable to read another user's copy.
	w.Write("/camera/IMG_0011.JPG", one)
	if err := w.Chown("/camera/IMG_0011.JPG", 1234, 1234); err != nil {
		t.Fatal(err)
	}
	if err := Handle(w.Context, w.Arrive("/camera/IMG_0011.JPG")); err != nil ||
		!w.Exists("/albums/2024/06/IMG_0011-3.JPG") {
		t.Error(err, w.Logs())
	}
}

// TestCorruptPhotos checks that looking for dates in corrupt files does not panic.
func TestCorruptPhotos(t *testing.T) {
	whole := []byte(photo(binary.BigEndian, "2024:06:01 00:00:00"))
	seed := int64(1)
	if s := os.Getenv("WAKEFS_SEED"); s != "" {
		var err error
		if seed, err = strconv.ParseInt(s, 10, 64); err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("WAKEFS_SEED=%d", seed)
	rng := rand.New(rand.NewSource(seed))
	for range 20_000 {
		b := bytes.Clone(whole[:rng.Intn(len(whole)+1)])
		for i := range b {
			if rng.Intn(30) == 0 {
				b[i] = byte(rng.Intn(256))
			}
		}
		taken(b)
	}
	if _, ok := taken([]byte(strings.Repeat("\xff\xe1\x00\x00", 100))); ok {
		t.Error("found a date")
	}
}

// TestHEIF uses a photo that libheif wrote, and moves its EXIF data to where only the table of
// items leads.
func TestHEIF(t *testing.T) {
	photo, err := os.ReadFile("testdata/january.heic")
	if err != nil {
		t.Fatal(err)
	}
	at, ok := exifItem(photo)
	place := binary.BigEndian.AppendUint32(nil, uint32(at))
	if !ok || bytes.Count(photo[:at], place) != 1 {
		t.Fatalf("the item Exif is at %d, %v", at, ok)
	}
	const gap = 600_000
	moved := bytes.Replace(photo[:at], place, binary.BigEndian.AppendUint32(nil, uint32(at)+gap), 1)
	moved = append(append(moved, make([]byte, gap)...), photo[at:]...)
	w := waketest.New(t, map[string]string{"/camera/a.heic": string(photo), "/camera/b.heic": string(moved)})
	for _, name := range []string{"a.heic", "b.heic"} {
		if err := Handle(w.Context, w.Arrive("/camera/"+name)); err != nil || !w.Exists("/albums/2022/01/"+name) {
			t.Error(err, w.Logs())
		}
	}
	for i := range min(at, 600) { // a damaged table must not panic or loop
		for _, b := range []byte{0, 1, 0xff} {
			damaged := bytes.Clone(photo)
			damaged[i] = b
			exifItem(damaged)
		}
	}
}
