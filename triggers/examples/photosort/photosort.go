// Sorts photos that arrive below In into the albums YYYY/MM in Out by their EXIF date, or into the
// album undated if they have none. It reads JPEG, HEIC and many raw formats. A photo that is
// already in its album, as when a card is imported twice, is removed. Other files are rejected,
// and stay where they are.
//
//wake:on ready ${In}/**
//wake:allow write ${In} ${Out}
//wake:budget cpu=30s wall=120s memory=64MiB read=4GiB write=1MiB ops=100000
package photosort

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"path"
	"regexp"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// Where the photos arrive.
	//
	//wake:param folder
	In = "/camera"
	// Where the albums are.
	//
	//wake:param folder
	Out = "/albums"
	// How much time an album covers: YYYY, YYYY/MM or YYYY/MM/DD.
	//
	//wake:param oneof=year,month,day
	By = "month"
)

var layouts = map[string]string{"year": "2006", "month": "2006/01", "day": "2006/01/02"}

var photos = regexp.MustCompile(`(?i)\.(jpe?g|hei[cf]|tiff?|dng|nef|cr2|arw)$`)

// Handle moves the photo that arrived into its album.
func Handle(c *wake.Context, e wake.Event) error {
	if e.Size == 0 { // browsers start a download with an empty file
		return nil
	}
	if !photos.MatchString(e.Name) {
		return c.Reject(e, "it is not sorted, because it is no photo in JPEG, HEIC, TIFF or a raw format")
	}
	head, err := readExif(c, e.Path)
	if err != nil {
		return err
	}
	album := path.Join(Out, "undated")
	if taken, ok := taken(head); ok {
		album = path.Join(Out, taken.Format(layouts[By]))
	}
	if path.Dir(e.Path) == album {
		return nil // the albums lie within In, and the photo is no duplicate of itself
	}
	ext := path.Ext(e.Name)
	to := path.Join(album, e.Name)
	for n := 2; c.Exists(to); n++ {
		same, err := equal(c, e.Path, to)
		if err != nil {
			return err
		}
		if same {
			c.Log(e.Path, "removed: duplicate of", to)
			return c.Remove(e.Path)
		}
		to = path.Join(album, fmt.Sprintf("%s-%d%s", strings.TrimSuffix(e.Name, ext), n, ext))
	}
	c.Log(e.Path, "→", to)
	return c.Rename(e.Path, to)
}

// equal reports whether two files have the same owner and contents.
func equal(c *wake.Context, first, second string) (bool, error) {
	a, err := c.Lstat(first)
	if err != nil {
		return false, err
	}
	b, err := c.Lstat(second)
	if err != nil || !a.Mode().IsRegular() || !b.Mode().IsRegular() || a.Size() != b.Size() || a.UID() != b.UID() {
		return false, err
	}
	sum, err := c.SHA256(first)
	if err != nil {
		return false, err
	}
	other, err := c.SHA256(second)
	return sum == other, err
}

// maxExif is how many bytes are searched for the date.
const maxExif = 256 << 10

// readExif returns the part of a photo that has its EXIF data. That is the start of the file,
// unless a HEIF file's table of items names another place.
func readExif(c *wake.Context, name string) ([]byte, error) {
	f, err := c.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	head, err := io.ReadAll(io.LimitReader(f, maxExif))
	at, ok := exifItem(head)
	if err != nil || !ok || at >= uint64(f.Size()) {
		return head, err
	}
	data, err := io.ReadAll(io.NewSectionReader(f, int64(at), maxExif))
	item := reader(data)
	item.next(item.number(4)) // the item begins with the offset of the data
	if _, dated := taken(item); !dated {
		return head, err
	}
	return item, err
}

// A reader takes big-endian fields from the front of its bytes. At their end it returns zeros.
type reader []byte

func (r *reader) next(n uint64) reader {
	n = min(n, uint64(len(*r)))
	taken := (*r)[:n]
	*r = (*r)[n:]
	return taken
}

func (r *reader) number(size uint64) (n uint64) {
	for _, b := range r.next(size) {
		n = n<<8 | uint64(b)
	}
	return n
}

// box returns the version and content of the next box of a kind, as ISO 14496-12 defines them.
func (r *reader) box(kind string) (version uint64, content reader) {
	for len(*r) > 0 {
		size, name := r.number(4), string(r.next(4))
		if size == 1 {
			size = r.number(8) - 8
		}
		content = r.next(size - 8)
		if name == kind {
			return content.number(4) >> 24, content
		}
	}
	return 0, nil
}

// wide returns the size of a field that has 4 bytes from a version on, and 2 before.
func wide(version, from uint64) uint64 {
	if version >= from {
		return 4
	}
	return 2
}

// exifItem returns the position of the item Exif in a HEIF file.
func exifItem(file reader) (at uint64, ok bool) {
	if !bytes.HasPrefix(file[min(4, len(file)):], []byte("ftyp")) {
		return 0, false
	}
	_, meta := file.box("meta")
	boxes := meta
	version, items := boxes.box("iinf")
	for items.next(wide(version, 1)); len(items) > 0; {
		version, item := items.box("infe")
		id := item.number(wide(version, 3))
		item.next(2)
		if version >= 2 && string(item.next(4)) == "Exif" {
			return locate(meta, id)
		}
	}
	return 0, false
}

// locate returns the position of an item's first extent.
func locate(meta reader, id uint64) (at uint64, ok bool) {
	version, table := meta.box("iloc")
	sizes := table.number(2)
	offsetSize, lengthSize, baseSize, indexSize := sizes>>12, sizes>>8&15, sizes>>4&15, sizes&15*min(version, 1)
	for table.next(wide(version, 2)); len(table) > 0; {
		item, method := table.number(wide(version, 2)), table.number(2*min(version, 1))&15
		table.next(2)
		base := table.number(baseSize)
		extents := table.next(table.number(2) * (indexSize + offsetSize + lengthSize))
		extents.next(indexSize)
		if item == id {
			return base + extents.number(offsetSize), method == 0 // otherwise it is inside meta
		}
	}
	return 0, false
}

// taken returns the time at which a photo was taken. EXIF data has the structure of a TIFF file. A
// raw file is one itself; in other formats the data follows an "Exif" marker.
func taken(photo []byte) (time.Time, bool) {
	for more := true; more; _, photo, more = bytes.Cut(photo, []byte("Exif\x00\x00")) {
		if t, ok := inTIFF(photo); ok {
			return t, true
		}
	}
	return time.Time{}, false
}

const (
	tagExif     = 0x8769 // offset of the EXIF directory
	tagTaken    = 0x9003 // DateTimeOriginal
	tagModified = 0x0132 // DateTime
)

func inTIFF(b []byte) (time.Time, bool) {
	var order binary.ByteOrder = binary.BigEndian
	if bytes.HasPrefix(b, []byte("II*\x00")) {
		order = binary.LittleEndian
	} else if !bytes.HasPrefix(b, []byte("MM\x00*")) {
		return time.Time{}, false
	}
	if len(b) < 8 {
		return time.Time{}, false
	}
	main := directory(b, order, order.Uint32(b[4:]))
	details := directory(b, order, main[tagExif])
	for _, at := range []uint32{details[tagTaken], main[tagModified]} {
		if at > 0 && uint64(at)+19 <= uint64(len(b)) {
			if t, err := time.Parse("2006:01:02 15:04:05", string(b[at:at+19])); err == nil {
				return t, true
			}
		}
	}
	return time.Time{}, false
}

// directory parses the TIFF directory at an offset: a count, then 12 bytes per tag. It returns each
// tag's value, or the offset of its value.
func directory(b []byte, order binary.ByteOrder, at uint32) map[uint16]uint32 {
	tags := map[uint16]uint32{}
	if at == 0 || uint64(at)+2 > uint64(len(b)) {
		return tags
	}
	n := int(order.Uint16(b[at:]))
	b = b[at+2:]
	for i := 0; i < n && len(b) >= 12; i++ {
		tags[order.Uint16(b)] = order.Uint32(b[8:])
		b = b[12:]
	}
	return tags
}
