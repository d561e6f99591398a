package wake

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// ReadText returns the contents of a text file as UTF-8, with \n line endings. Encodings and
// compression are handled as in [Context.EachLine].
func (c *Context) ReadText(name string) (string, error) {
	var all []byte
	err := c.text(name, func(r *bufio.Reader) (err error) {
		all, err = io.ReadAll(r)
		return err
	})
	return strings.ReplaceAll(string(all), "\r\n", "\n"), err
}

// DecodeText is like [Context.ReadText] for text that is not a file, such as a member of an
// archive. It does not decompress.
func (c *Context) DecodeText(data []byte) (string, error) { return decodeText(data, c.encodingName()) }

// DecodeText is like [Context.DecodeText], but text without a byte order mark must be UTF-8.
func DecodeText(data []byte) (string, error) { return decodeText(data, "") }

func decodeText(data []byte, unmarked string) (string, error) {
	all, err := io.ReadAll(newText(bytes.NewReader(data), sampleSize, unmarked, false))
	if bad, ok := err.(*badRecord); ok {
		return "", bad.format()
	}
	return strings.ReplaceAll(string(all), "\r\n", "\n"), err
}

// CSVToJSON converts src, read as by EachCSV, to a JSON array with one object per row, and returns
// the number of rows. Keys keep the order of the columns, and values remain strings. If malformed
// records were skipped, the array has all other rows and the error is ErrFormat. dst inherits the
// owner and permissions of src. CSVToJSON streams.
func (c *Context) CSVToJSON(src, dst string) (rows int, err error) {
	return c.TableToJSON(src, dst, TableOptions{})
}

// TableToJSON is like [Context.CSVToJSON], for a file that is read as by [Context.EachRow].
func (c *Context) TableToJSON(src, dst string, options TableOptions) (rows int, err error) {
	err = c.writeBeside(dst, src, func(w *Writer) error {
		return c.table(src, options, false, func(t *table) (err error) {
			rows, err = csvToJSON(w, t)
			return err
		})
	})
	return rows, err
}

func csvToJSON(w io.Writer, t *table) (rows int, err error) {
	keys := make([][]byte, len(t.columns))
	for i, name := range t.columns {
		keys[i] = appendJSON(nil, name)
	}
	line := []byte("[") // what is not yet written
	err = t.eachRecord(func(record []string) error {
		if rows > 0 {
			line = append(line, ',')
		}
		line = append(line, "\n  {"...)
		for i, v := range record {
			if i > 0 {
				line = append(line, ", "...)
			}
			line = append(append(line, keys[i]...), ": "...)
			line = appendJSON(line, v)
		}
		if _, err := w.Write(append(line, '}')); err != nil {
			return err
		}
		line = line[:0]
		rows++
		return nil
	})
	if _, hasSkipped := err.(*badRecord); err != nil && !hasSkipped {
		return rows, err
	}
	if rows > 0 {
		line = append(line, '\n')
	}
	_, writeErr := w.Write(append(line, "]\n"...))
	return rows, cmp.Or(writeErr, err)
}

func appendJSON(b []byte, s string) []byte {
	q, _ := json.Marshal(s) // marshaling a string cannot fail
	return append(b, q...)
}

// maxWord is the length of the longest word that Words counts, in bytes.
const maxWord = 64

// Words counts how often each word occurs in a text file. A word is a run of letters, combining
// marks and digits that is 2 to 64 bytes long. Words are converted to lowercase and normalized to
// Unicode NFC. Words streams the file, which it decodes as [Context.EachLine] does.
func (c *Context) Words(name string) (map[string]int, error) {
	counts := map[string]int{}
	word := make([]byte, 0, maxWord+utf8.UTFMax)
	end := func() {
		if len(word) >= 2 && len(word) <= maxWord {
			counts[string(norm.NFC.Bytes(word))]++
		}
		word = word[:0]
	}
	err := c.text(name, func(r *bufio.Reader) error {
		for {
			ch, _, err := r.ReadRune()
			if err == io.EOF {
				end()
				return nil
			}
			if err != nil {
				return err
			}
			switch {
			case !unicode.In(ch, unicode.Letter, unicode.Digit, unicode.Mark):
				end()
			case len(word) <= maxWord:
				word = utf8.AppendRune(word, unicode.ToLower(ch))
			}
		}
	})
	if err != nil {
		return nil, err
	}
	return counts, nil
}
