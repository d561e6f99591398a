package textract

import (
	"bytes"
	"compress/zlib"
	"io"
	"regexp"
	"strconv"
)

// An object is a PDF object: a value, often a dictionary, and an optional stream.
type object struct {
	number        string
	value, stream []byte
}

// content returns the object's decompressed stream, or nil if it cannot be read.
func (o object) content() []byte {
	if otherFilter.Match(o.value) {
		return nil
	}
	if !bytes.Contains(o.value, []byte("/FlateDecode")) {
		return o.stream
	}
	r, err := zlib.NewReader(bytes.NewReader(o.stream))
	if err != nil {
		return nil
	}
	// keep the readable part of a corrupt stream
	content, _ := io.ReadAll(io.LimitReader(r, maxText))
	return content
}

// objects returns the objects of a PDF in order, including those in object streams.
func objects(pdf []byte) []object {
	var all []object
	for more := true; more; {
		var before, stream []byte
		before, pdf, more = bytes.Cut(pdf, []byte("stream"))
		for _, part := range bytes.Split(before, []byte("endobj")) {
			head, value, _ := bytes.Cut(part, []byte(" obj"))
			if words := bytes.Fields(head); len(words) >= 2 {
				all = append(all, object{number: string(words[len(words)-2]), value: value})
			} else {
				all = append(all, object{value: part})
			}
		}
		if !more {
			break
		}
		stream, pdf, _ = bytes.Cut(pdf, []byte("endstream"))
		o := &all[len(all)-1]
		o.stream = bytes.TrimPrefix(bytes.TrimPrefix(stream, []byte("\r")), []byte("\n"))
		if first := firstInside.FindSubmatch(o.value); first != nil && bytes.Contains(o.value, []byte("/ObjStm")) {
			all = append(all, unpack(o.content(), string(first[1]))...)
		}
	}
	return all
}

// unpack returns the objects in an object stream. The stream starts with the number and offset of
// each object; first is the position of the first one.
func unpack(content []byte, first string) []object {
	var all []object
	start, err := strconv.Atoi(first)
	if err != nil || start > len(content) {
		return nil
	}
	index := bytes.Fields(content[:start])
	for i := 0; i+1 < len(index); i += 2 {
		from, err := strconv.Atoi(string(index[i+1]))
		to := len(content) - start
		if i+3 < len(index) && err == nil {
			to, err = strconv.Atoi(string(index[i+3]))
		}
		if err != nil || from < 0 || from > to || to > len(content)-start {
			return all
		}
		all = append(all, object{number: string(index[i]), value: content[start+from : start+to]})
	}
	return all
}

var (
	firstInside = regexp.MustCompile(`/First\s+(\d+)`)
	reference   = regexp.MustCompile(`/([^\s/<>\[\]()]+)\s+(\d+)\s+\d+\s+R\b`)
	contents    = regexp.MustCompile(`/Contents\s*(?:\[[^\]]*\]|\d+\s+\d+\s+R)`)
	number      = regexp.MustCompile(`(\d+)\s+\d+\s+R\b`)

	otherFilter = regexp.MustCompile(`/(?:ASCII85|ASCIIHex|LZW|RunLength)Decode`)
	encrypted   = regexp.MustCompile(`/Encrypt\s*(?:<<|\d+\s+\d+\s+R)`)
	// notContent matches the dictionary of a picture, font, profile or other stream that draws
	// nothing.
	notContent = regexp.MustCompile(`/(?:Type|Subtype|Length1|N|FunctionType|ShadingType)\b`)
	form       = regexp.MustCompile(`/Subtype\s*/Form\b`)
	inline     = regexp.MustCompile(`(?s)\bBI\s.*?\sID\s.*?\sEI\b`) // a picture in a content stream
	letter     = regexp.MustCompile(`(?:<[0-9A-Fa-f]{2,4}>|\(\\?.\))\s*Tj`)
	ownCodes   = regexp.MustCompile(`/Encoding\s*(?:\d|<<|/(?:MacRoman|[\w-]+-[HV]\b))|/Type3\b`)
	runOn      = regexp.MustCompile(`[A-Za-z]{40}`)

	mapped = regexp.MustCompile(`(?s)beginbf(char|range)(.*?)endbf`)
	code   = regexp.MustCompile(`<[0-9A-Fa-f\s]*>|\[|\]`)

	// shown matches literal and hexadecimal strings, each with the following gap if it is as wide
	// as a space, and the operators that set the font or position.
	shown = regexp.MustCompile(`(?s)(?:\((?:\\.|[^\\()]|\((?:\\.|[^\\()])*\))*\)|<[0-9A-Fa-f\s]+>)(?:\s*-(?:[2-9]\d\d|\d{4,})\b)?` +
		`|/[^\s/<>\[\]()]+\s+[-+.\d]+\s+Tf\b|[-+.\d]+\s+T[dDm]\b|\bBT\b|T\*|'`)
	// kerned matches a small gap between two hexadecimal strings. Office suites write one string
	// per letter.
	kerned = regexp.MustCompile(`>\s*(?:-?1?\d?\d(?:\.\d+)?\s*)?<`)
	escape = regexp.MustCompile(`(?s)\\(?:[0-7]{1,3}|\r\n|.)`)
)
