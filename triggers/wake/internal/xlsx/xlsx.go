// Package xlsx reads the cells of an Office Open XML workbook (ECMA-376) as text.
//
// [Open] reads the list of sheets, and [Book.Sheet] streams the rows of one. Only the workbook's
// shared strings and one row are in memory, and both are limited, because a small archive can
// expand to terabytes.
package xlsx

import (
	"archive/zip"
	"bufio"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
)

// Limits, in bytes unless they count something.
const (
	maxShared  = 32 << 20 // all shared strings, with 4 bytes more for each
	maxText    = 1 << 20  // one cell, and one token of XML; Excel allows 32,767 characters
	maxRow     = 4 << 20
	maxColumns = 16_384 // as in Excel
)

// A Book is an open workbook.
type Book struct {
	Sheets []Info // the worksheets, in the order of their tabs

	parts    map[string]*zip.File // by lowercase name
	from1904 bool                 // its dates count from 1904
	shared   string               // the names of parts, or ""
	styles   string
}

// Info describes a worksheet.
type Info struct {
	Name   string
	Hidden bool
	part   string
}

// Open reads the structure of a workbook. Errors of r are wrapped; any other error of this package
// means that the file is malformed or exceeds a limit. r gets small reads, so it should buffer.
func Open(r io.ReaderAt, size int64) (*Book, error) {
	archive, err := zip.NewReader(r, size)
	if err != nil {
		return nil, err
	}
	b := &Book{parts: make(map[string]*zip.File, len(archive.File))}
	for _, f := range archive.File {
		b.parts[strings.ToLower(strings.TrimPrefix(strings.ReplaceAll(f.Name, `\`, "/"), "/"))] = f
	}
	main := "xl/workbook.xml"
	if b.parts["_rels/.rels"] != nil {
		err = b.related("", func(_, kind, part string) {
			if kind == "officeDocument" {
				main = part
			}
		})
	}
	if err != nil {
		return nil, err
	}
	if b.parts[main] == nil || !strings.HasPrefix(path.Base(main), "workbook") || path.Ext(main) != ".xml" {
		return nil, errors.New("it is a zip archive, but no Excel workbook; save it as .xlsx or CSV")
	}
	sheets := map[string]string{} // parts by ID
	err = b.related(main, func(id, kind, part string) {
		switch kind {
		case "worksheet":
			sheets[id] = part
		case "sharedStrings":
			b.shared = part
		case "styles":
			b.styles = part
		}
	})
	if err != nil {
		return nil, err
	}
	return b, b.elements(main, func(e *xml.StartElement) {
		switch part := sheets[attr(e, "id")]; {
		case e.Name.Local == "workbookPr":
			b.from1904 = b.from1904 || isTrue(attr(e, "date1904"))
		case e.Name.Local == "sheet" && part != "": // not a chart
			state := attr(e, "state")
			b.Sheets = append(b.Sheets, Info{unescape(attr(e, "name")), state != "" && state != "visible", part})
		}
	})
}

func isTrue(s string) bool { return s == "1" || s == "true" }

// related calls f for each part that a part refers to, with the last word of the relationship's
// type. The part "" is the archive.
func (b *Book) related(from string, f func(id, kind, part string)) error {
	dir, name := path.Split(from)
	return b.elements(dir+"_rels/"+name+".rels", func(e *xml.StartElement) {
		if e.Name.Local != "Relationship" {
			return
		}
		target := attr(e, "Target")
		if !path.IsAbs(target) {
			target = path.Join("/", dir, target)
		}
		f(attr(e, "Id"), path.Base(attr(e, "Type")), strings.ToLower(target[1:]))
	})
}

// elements calls f for each element of a small part.
func (b *Book) elements(name string, f func(*xml.StartElement)) error {
	if file := b.parts[name]; file != nil && file.UncompressedSize64 > maxShared {
		return fmt.Errorf("%s has %d bytes, more than the limit of %d MiB", name, file.UncompressedSize64, maxShared>>20)
	}
	return b.scan(name, func(_ *part, e *xml.StartElement) error {
		f(e)
		return nil
	})
}

// scan calls f at the start of each element of a part. f may read on.
func (b *Book) scan(name string, f func(*part, *xml.StartElement) error) error {
	p, err := b.open(name)
	for err == nil {
		var t xml.Token
		t, err = p.token()
		if e, ok := t.(xml.StartElement); ok {
			err = f(p, &e)
		}
	}
	if err == io.EOF {
		return nil
	}
	return err
}

// attr returns the value of an attribute in any namespace, or "".
func attr(e *xml.StartElement, name string) string {
	if i := slices.IndexFunc(e.Attr, func(a xml.Attr) bool { return a.Name.Local == name }); i >= 0 {
		return e.Attr[i].Value
	}
	return ""
}

// A part is an XML file in the archive that is being read.
type part struct {
	name   string
	in     *bufio.Reader
	tokens *xml.Decoder
	size   int // of the current token
	depth  int // of open elements
}

func (b *Book) open(name string) (*part, error) {
	f := b.parts[name]
	if f == nil {
		return nil, fmt.Errorf("the workbook lacks its part %s", name)
	}
	r, err := f.Open() // it holds nothing that must be released
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	p := &part{name: name, in: bufio.NewReaderSize(r, 32<<10)}
	p.tokens = xml.NewDecoder(p)
	return p, nil
}

var errLongText = fmt.Errorf("a cell or tag is longer than %d MiB", maxText>>20)

// Read makes part an io.Reader. Package xml calls only ReadByte.
func (p *part) Read(b []byte) (int, error) { return p.in.Read(b) }

// ReadByte implements io.ByteReader.
func (p *part) ReadByte() (byte, error) {
	p.size++
	if p.size > maxText+1 { // a text ends with the first byte of the next tag
		return 0, errLongText
	}
	return p.in.ReadByte()
}

// token returns the next token, or io.EOF. It keeps no stack of open elements, which could grow
// without bound.
func (p *part) token() (xml.Token, error) {
	p.size = 0
	t, err := p.tokens.RawToken()
	switch t.(type) {
	case xml.StartElement:
		p.depth++
	case xml.EndElement:
		p.depth--
	}
	if err == io.EOF && p.depth != 0 {
		err = io.ErrUnexpectedEOF
	}
	if err != nil && err != io.EOF {
		err = fmt.Errorf("%s: %w", p.name, err)
	}
	return t, err
}

// text reads to the end of the current element, and returns the text of the elements v and t in it,
// and whether it has a formula. Phonetic guides are left out.
func (p *part) text() (text string, formula bool, err error) {
	var all []byte
	wanted, phonetic := false, false
	for depth := p.depth; p.depth >= depth; {
		t, err := p.token()
		if err != nil {
			return "", false, err
		}
		switch t := t.(type) {
		case xml.StartElement:
			wanted = t.Name.Local == "v" || t.Name.Local == "t"
			phonetic, formula = phonetic || t.Name.Local == "rPh", formula || t.Name.Local == "f"
		case xml.EndElement:
			wanted, phonetic = false, phonetic && t.Name.Local != "rPh"
		case xml.CharData:
			if wanted && !phonetic {
				all = append(all, t...)
			}
			if len(all) > maxText {
				return "", false, fmt.Errorf("%s: %w", p.name, errLongText)
			}
		}
	}
	return string(all), formula, nil
}
