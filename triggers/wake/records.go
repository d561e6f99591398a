package wake

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/csv"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"unicode/utf8"
)

// The helpers in this file decode in compiled code and call the script once per record.

// EachLine calls each for every line of a text file, in order, without the line ending (\n or
// \r\n). It streams, so only one line needs to fit in memory. A gzip file is decompressed. A line
// that is not text in the file's encoding is ErrFormat; see [Context.SetEncoding].
//
// If each returns fs.SkipAll, EachLine stops and returns nil. If it returns another error, EachLine
// stops and returns that error.
func (c *Context) EachLine(name string, each func(line string) error) error {
	return c.text(name, func(r *bufio.Reader) error {
		return lines(r, 0, func(_ int, line []byte) error { return each(string(line)) })
	})
}

// A Match is a line found by Grep.
type Match struct {
	Line  int      // starts at 1
	Text  string   // the line, without its line ending
	Group []string // the whole match, followed by the capture groups
}

// Grep calls each for every line of a text file that matches expr, a regular expression in the
// syntax of package regexp. Encodings, compression and errors from each are handled as in
// [Context.EachLine].
func (c *Context) Grep(name, expr string, each func(Match) error) error {
	re, err := regexp.Compile(expr)
	if err != nil {
		return err
	}
	return c.text(name, func(r *bufio.Reader) error {
		return lines(r, 0, func(n int, line []byte) error {
			if m := re.FindSubmatch(line); m != nil {
				group := make([]string, len(m))
				for i := range m {
					group[i] = string(m[i])
				}
				return each(Match{n, string(line), group})
			}
			return nil
		})
	})
}

// EachCSV calls each for every row of a CSV file that has a header line. A row maps column names to
// values, which are strings exactly as written. It streams, and handles encodings, compression and
// errors from each as in [Context.EachLine].
//
// EachCSV detects the separator (comma, semicolon, tab, vertical bar, or the one in a "sep=" line)
// and a title above the header. An unnamed column is called "columnN", counting from 1, and a
// repeated name becomes "name_2". Leading spaces are dropped if every separator is followed by a
// space, apart from a few before a quote; trailing spaces are kept.
//
// The call's log says what is skipped: a title, labels and comments above the header, and below it
// comments and a footer. A line near the end begins a footer if it has the sum of a column, begins
// with "Total" or with a word below numbers or dates, or lacks values and follows an empty row. A
// title or a footer that could also be rows is an error. Any other line of the table's width is a
// row, such as a remark directly below a column of names.
//
// A malformed record, such as the last one of a truncated file, is skipped. EachCSV delivers the
// other rows and then returns ErrFormat with the line number. It gives up after 100 malformed
// records. If the separator or header is ambiguous, or the first row looks like data, it returns
// ErrFormat at once, and names the option of [Context.EachRow] that decides it. In a table of texts
// alone, a missing header usually goes unnoticed.
//
// The file may also be an Excel workbook (.xlsx), whatever its name. EachCSV then reads its first
// sheet, as described at [Context.EachSheetRow].
func (c *Context) EachCSV(name string, each func(row map[string]string) error) error {
	return c.EachRow(name, TableOptions{}, each)
}

// EachRow is like [Context.EachCSV], but can be told the separator, the header's line and the
// length of the footer, or that there is none of either. Invalid options fail with fs.ErrInvalid.
func (c *Context) EachRow(name string, options TableOptions, each func(row map[string]string) error) error {
	return c.table(name, options, false, func(t *table) error { return t.each(each) })
}

// EachJSON calls each for every object in a JSON file. The file holds either a sequence of objects,
// as in JSON Lines, or one array of objects. Values are decoded as by encoding/json. A number is a
// float64, or a json.Number if a float64 would round it, as it would an ID of 19 digits. If the
// file is malformed, EachJSON returns ErrFormat with the record number.
//
// It streams, and handles encodings, compression and errors from each as in [Context.EachLine].
func (c *Context) EachJSON(name string, each func(record map[string]any) error) error {
	decode := func(d *json.Decoder) (record map[string]any, err error) {
		err = d.Decode(&record)
		withFloats(record)
		return record, err
	}
	return c.text(name, func(r *bufio.Reader) error { return objects(r, decode, each) })
}

// JSONToCSV converts the objects in src, read as by EachJSON, to a CSV file with a header line, and
// returns the number of rows. If no columns are given, they are the keys of all objects, in order
// of first appearance. A value that is not a string is written as JSON; a missing or null value is
// left empty. dst inherits the owner and permissions of src.
//
// JSONToCSV streams. It reads src twice if the first object lacks some of the columns.
func (c *Context) JSONToCSV(src, dst string, columns ...string) (rows int, err error) {
	var all []string
	convert := func(w *Writer) error {
		return c.text(src, func(r *bufio.Reader) (err error) {
			rows, all, err = jsonToCSV(w, r, columns)
			return err
		})
	}
	err = c.writeBeside(dst, src, convert)
	if len(all) > 0 && (err == nil || errors.Is(err, ErrFormat)) {
		columns = all
		err = c.writeBeside(dst, src, convert)
	}
	return rows, err
}

// jsonToCSV makes one pass for JSONToCSV. If later objects have keys that the first one lacks, it
// returns the full list of columns, and the caller must convert again.
func jsonToCSV(w io.Writer, r *bufio.Reader, columns []string) (rows int, all []string, err error) {
	buffered := bufio.NewWriter(w)
	out := csv.NewWriter(buffered) // which uses that buffer as its own
	write := func(record []string) error {
		// package csv would write an empty line, which readers skip
		if len(record) == 1 && record[0] == "" {
			_, err := buffered.WriteString("\"\"\n")
			return err
		}
		return out.Write(record)
	}
	given := len(columns) > 0
	if given {
		if err := write(columns); err != nil {
			return 0, nil, err
		}
	}
	row := make([]string, len(columns))
	known := map[string]bool{}
	var keys []string
	decode := func(d *json.Decoder) (values map[string]string, err error) {
		keys, values, err = object(d)
		return values, err
	}
	err = objects(r, decode, func(values map[string]string) error {
		rows++
		for _, key := range keys {
			if !given && !known[key] {
				known[key] = true
				all = append(all, key)
			}
		}
		if !given && rows == 1 {
			columns, row = all, make([]string, len(all))
			if err := write(columns); err != nil {
				return err
			}
		}
		if !given && len(all) > len(columns) {
			return nil // a second pass is needed; only collect the columns
		}
		for i, key := range columns {
			row[i] = values[key]
		}
		return write(row)
	})
	err = cmp.Or(err, buffered.Flush())
	if len(all) == len(columns) {
		all = nil
	}
	return rows, all, err
}

// object reads one JSON object and returns its keys in order, and its values formatted for CSV.
func object(d *json.Decoder) (keys []string, values map[string]string, err error) {
	t, err := d.Token()
	if err != nil {
		return nil, nil, err
	}
	if t != json.Delim('{') {
		return nil, nil, fmt.Errorf("%v where an object is expected", t)
	}
	values = make(map[string]string)
	for d.More() {
		t, err := d.Token()
		if err != nil {
			return nil, nil, noEOF(err)
		}
		key := t.(string) // keys are always strings
		var raw jsontext.Value
		if err := d.Decode(&raw); err != nil {
			return nil, nil, noEOF(err)
		}
		text := ""
		if raw.Kind() == '"' || raw.Kind() == 'n' { // null leaves it empty
			err = json.Unmarshal(raw, &text)
		} else if err = raw.Compact(); err == nil {
			text = string(raw)
		}
		if err != nil {
			return nil, nil, err
		}
		if _, ok := values[key]; !ok {
			keys = append(keys, key)
		}
		values[key] = text
	}
	_, err = d.Token()
	return keys, values, noEOF(err)
}

// noEOF turns io.EOF into io.ErrUnexpectedEOF.
func noEOF(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// objects decodes each object of a file, and calls each with it.
func objects[T any](r *bufio.Reader, decode func(*json.Decoder) (T, error), each func(T) error) error {
	d := json.NewDecoder(r)
	d.UseNumber()
	head, _, _ := sampleOf(r) // the next read returns any error again
	array := bytes.HasPrefix(bytes.TrimLeft(head, " \t\r\n"), []byte("["))
	if array {
		if _, err := d.Token(); err != nil {
			return err
		}
	}
	for n := 1; ; n++ {
		if array && !d.More() {
			_, err := d.Token() // the end of the array
			if err == nil {
				if _, err = d.Token(); err == io.EOF {
					return nil
				}
				err = errors.New("unexpected data after the array")
			}
			return &badRecord{fmt.Errorf("record %d: %w", n, noEOF(err))}
		}
		record, err := decode(d)
		switch err.(type) {
		case nil:
			err = each(record)
		case *fs.PathError, *badRecord: // an I/O or encoding error
		default:
			if err == io.EOF && !array {
				return nil
			}
			err = &badRecord{fmt.Errorf("record %d: %w", n, noEOF(err))}
		}
		if err != nil {
			return err
		}
	}
}

// text opens a file and calls read with its decoded text. It adds the file name to format errors.
func (c *Context) text(name string, read func(*bufio.Reader) error) error {
	return c.decode(name, func(_ source, r *bufio.Reader) error { return c.readText(r, false, read) })
}

// A source is a file that is being decoded.
type source interface {
	io.ReaderAt
	Size() int64
}

// decode opens a file and calls read with it, and with a reader at its start. It adds the file name
// to format errors.
func (c *Context) decode(name string, read func(source, *bufio.Reader) error) error {
	data, whole, err := c.readWhole(name)
	if err != nil {
		return err
	}
	if whole {
		err = read(inMemory(data))
	} else {
		var f *File
		if f, err = c.Open(name); err != nil {
			return err
		}
		defer f.Close()
		err = read(inPlace{f}, bufio.NewReaderSize(f, bufferSize))
	}
	if err == fs.SkipAll {
		return nil
	}
	if bad, ok := err.(*badRecord); ok {
		return pathErr("read", name, bad.format())
	}
	return err
}

// inMemory returns the arguments of decode's function for a file that has been read.
func inMemory(data []byte) (source, *bufio.Reader) {
	size := min(bufferSize, 3*len(data)+utf8.UTFMax) // conversion to UTF-8 at most triples the size
	if bytes.HasPrefix(data, []byte(gzipMagic)) {
		size = bufferSize
	}
	f := bytes.NewReader(data)
	return f, bufio.NewReaderSize(f, size)
}

// readText calls read with the decoded text of a file, using buffers of the size of r's.
func (c *Context) readText(r *bufio.Reader, isLog bool, read func(*bufio.Reader) error) error {
	plain, err := decompress(r)
	if err != nil {
		return err
	}
	return read(newText(plain, r.Size(), c.encodingName(), isLog))
}

// badRecord marks an error in the file's format, as opposed to an I/O error or an error from a
// callback.
type badRecord struct{ err error }

func (b *badRecord) Error() string { return b.err.Error() }

// format returns the error as callers get it.
func (b *badRecord) format() error { return fmt.Errorf("%w: %w", ErrFormat, b.err) }

// formatError tells the errors of a malformed archive or workbook from those of reading its file.
// An error that concerns only one record stays as it is.
func formatError(err error) error {
	if read, ok := errors.AsType[*fs.PathError](err); ok {
		return read
	}
	if err == nil || err == io.EOF || isMalformed(err) {
		return err
	}
	return &badRecord{err}
}

// lines calls each for every line, with its number, starting at 1. Lines are truncated to limit
// bytes; 0 means no limit.
func lines(r *bufio.Reader, limit int, each func(n int, line []byte) error) error {
	var long []byte
	for n := 1; ; n++ {
		line, err := r.ReadSlice('\n')
		if err == bufio.ErrBufferFull {
			long = long[:0]
			for err == bufio.ErrBufferFull {
				if limit == 0 || len(long) < limit {
					long = append(long, line...)
				}
				line, err = r.ReadSlice('\n')
			}
			line = append(long, line...)
			long = line
		}
		if err != nil && err != io.EOF {
			return err
		}
		if len(line) > 0 {
			line = bytes.TrimSuffix(line, []byte("\n"))
			line = bytes.TrimSuffix(line, []byte("\r"))
			if limit > 0 {
				line = line[:min(len(line), limit)]
			}
			if err := each(n, line); err != nil {
				return err
			}
		}
		if err == io.EOF {
			return nil
		}
	}
}
