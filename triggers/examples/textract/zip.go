package textract

import (
	"archive/zip"
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

// fromZip returns the text files in a zip archive, or the text of an office document, which is a
// zip archive of XML files.
func fromZip(c *wake.Context, data []byte) (text, doubt string, err error) {
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return "", "", err
	}
	var body, notes strings.Builder
	left := int64(maxText)
	for _, f := range archive.File {
		word, ext := wordParts.MatchString(f.Name), strings.ToLower(path.Ext(f.Name))
		plain := (ext == ".txt" || ext == ".md" || ext == ".csv") && !strings.HasPrefix(f.Name, "__MACOSX/")
		if !word && !plain && f.Name != "content.xml" {
			continue
		}
		if f.UncompressedSize64 > uint64(left) {
			doubt = fmt.Sprintf("%q was left out, because the archive has more than %d MiB of text", f.Name, maxText>>20)
			continue
		}
		left -= int64(f.UncompressedSize64)
		r, err := f.Open()
		if err != nil {
			return "", "", err
		}
		switch {
		case plain:
			if err = fromPlain(c, &body, f.Name, r); errors.Is(err, wake.ErrFormat) {
				doubt, err = fmt.Sprintf("%q was left out: %v", f.Name, err), nil
			}
		case word && !strings.HasPrefix(f.Name, "word/document"):
			err = fromXML(&notes, r, word)
		default:
			err = fromXML(&body, r, word)
		}
		if err != nil {
			return "", "", fmt.Errorf("%s: %w", f.Name, err)
		}
	}
	if body.Len() == 0 && doubt != "" {
		return "", "", errors.New(doubt)
	}
	if strings.ContainsFunc(notes.String(), readable) {
		body.WriteString(notes.String())
	}
	return body.String(), doubt, nil
}

// fromPlain writes a text file as UTF-8, below its name.
func fromPlain(c *wake.Context, out *strings.Builder, name string, r io.Reader) error {
	data, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	text, err := c.DecodeText(data)
	if err == nil {
		fmt.Fprintf(out, "== %s ==\n%s\n", strings.ToValidUTF8(name, "?"), text)
	}
	return err
}

// fromXML writes the text between the tags, with a newline after each paragraph. In a file of Word,
// only the elements t have text; others have positions, field codes or what was deleted.
func fromXML(out *strings.Builder, r io.Reader, word bool) error {
	for d, wanted := xml.NewDecoder(r), !word; ; {
		token, err := d.Token()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		switch t := token.(type) {
		case xml.CharData:
			if wanted {
				out.Write(t)
			}
		case xml.StartElement:
			wanted = !word || t.Name.Local == "t"
			switch t.Name.Local {
			case "tab", "s", "note-citation", "note-body": // spaces, and the parts of a footnote
				out.WriteString(" ")
			case "br", "cr", "line-break":
				out.WriteString("\n")
			case "noBreakHyphen":
				out.WriteString("-")
			case "Fallback", "tabs", "tracked-changes": // a copy of a text box, tab stops, deleted text
				if err := d.Skip(); err != nil {
					return err
				}
			}
		case xml.EndElement:
			wanted = !word
			if t.Name.Local == "p" || t.Name.Local == "h" {
				out.WriteString("\n")
			}
		}
	}
}
