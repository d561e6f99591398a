// Package preview decides how the console shows a file, from its name and its first bytes.
//
// A media type comes from a fixed list of formats that a browser does not run as a page, and only
// if the content begins as that format does. HTML and SVG are text.
package preview

import (
	"bytes"
	"net/http"
	"path"
	"slices"
	"strings"
)

// A Kind is a class of files with one icon and one way of being shown.
type Kind string

// The kinds.
const (
	Other   Kind = "file"
	Image   Kind = "image"
	Video   Kind = "video"
	Audio   Kind = "audio"
	PDF     Kind = "pdf"
	Sheet   Kind = "sheet"
	Archive Kind = "archive"
)

var extensions = map[Kind][]string{
	Image:   {".jpg", ".jpeg", ".png", ".gif", ".webp", ".bmp"},
	Video:   {".mp4", ".m4v", ".mov", ".webm", ".mkv", ".ogv"},
	Audio:   {".mp3", ".m4a", ".m4b", ".aac", ".wav", ".flac", ".ogg", ".oga", ".opus", ".weba"},
	PDF:     {".pdf"},
	Sheet:   {".csv", ".tsv", ".tab", ".xlsx", ".xls", ".ods"},
	Archive: {".zip", ".gz", ".tgz", ".tar", ".xz", ".zst", ".bz2", ".7z"},
}

// ByName returns the kind that a name suggests.
func ByName(name string) Kind {
	extension := strings.ToLower(path.Ext(name))
	for kind, list := range extensions {
		if slices.Contains(list, extension) {
			return kind
		}
	}
	return Other
}

// HeadSize is how many bytes Detect looks at.
const HeadSize = 512

// Detect returns the kind and the media type of a file that a browser can show or play. Otherwise
// it returns Other and "".
func Detect(name string, head []byte) (Kind, string) {
	head = head[:min(len(head), HeadSize)]
	switch sniffed := http.DetectContentType(head); sniffed {
	case "image/jpeg", "image/png", "image/gif", "image/webp":
		return Image, sniffed
	case "application/pdf":
		return PDF, sniffed
	case "image/bmp": // also a text that begins with BM
		if !IsText(head) {
			return Image, sniffed
		}
	}
	if IsText(head) {
		return Other, ""
	}
	return detectPlayable(ByName(name), head)
}

func detectPlayable(named Kind, head []byte) (Kind, string) {
	has := func(at int, marks ...string) bool {
		rest := string(head[min(at, len(head)):])
		return slices.ContainsFunc(marks, func(m string) bool { return strings.HasPrefix(rest, m) })
	}
	// A container has either kind of content.
	container := func(usual Kind, format string) (Kind, string) {
		if named == Audio || named == Video {
			usual = named
		}
		return usual, string(usual) + "/" + format
	}
	switch {
	case has(4, "ftyphei", "ftypmif", "ftypavi", "ftypcrx"): // photos
	case has(4, "ftyp", "moov", "mdat", "wide"):
		return container(Video, "mp4")
	case has(0, "\x1a\x45\xdf\xa3"):
		return container(Video, "webm")
	case has(0, "OggS"):
		return container(Audio, "ogg")
	case has(0, "fLaC"):
		return Audio, "audio/flac"
	case has(0, "RIFF") && has(8, "WAVE"):
		return Audio, "audio/wav"
	case named == Audio && has(0, "\xff\xf1", "\xff\xf9"):
		return Audio, "audio/aac"
	case has(0, "ID3"), named == Audio && has(0, "\xff"):
		return Audio, "audio/mpeg"
	}
	return Other, ""
}

// IsText reports whether the start of a file is worth showing as text.
func IsText(head []byte) bool {
	odd := len(head) - len(bytes.ToValidUTF8(head, nil))
	return bytes.IndexByte(head, 0) < 0 && odd <= 8+len(head)/8
}
