package host

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"io"
	"regexp"
)

// Most files of a state only count the calls, or list the files that they have handled. This file
// recognizes those by their content. Anything else may have the text of an input.

const (
	// maxExamined is how many bytes of a file are judged, from its end.
	maxExamined = 64 << 10
	// maxCounters is how many numbers a file may have. More would be a table.
	maxCounters = 4
)

const checksum = `[0-9a-fA-F]{32,128}`

var (
	number = regexp.MustCompile(`^\d{1,20}$`)
	// handledFile matches a checksum as sha256sum prints it, a path, or a name with an ending.
	handledFile = regexp.MustCompile(`^(?:` + checksum + `(?: [ *][^\t]+)?|/[^,;\t]+|[^,;\t]+\.[A-Za-z]\w{0,4})$`)
	jsonKey     = regexp.MustCompile(`^[a-z_]+$`)
)

// isBookkeeping reports whether a file has nothing but a few counters, checksums and names of
// files.
func (f *File) isBookkeeping() bool {
	a, err := f.h.spec.GetAttr(f.h.ctx, f.f.Ino())
	if err != nil {
		return false
	}

	text := make([]byte, min(a.Size, maxExamined))
	n, err := f.f.ReadAt(f.h.ctx, text, a.Size-int64(len(text)))
	if a.Size > maxExamined {
		_, text, _ = bytes.Cut(text[:n], []byte("\n"))
	}
	return err == nil && (len(text) > 0 || a.Size == 0) && isBookkeeping(text)
}

func isBookkeeping(text []byte) bool {
	counters := 0
	isHarmless := func(value string) bool {
		if number.MatchString(value) {
			counters++
			return counters <= maxCounters
		}
		return value == "" || handledFile.MatchString(value)
	}

	if !json.Valid(text) {
		for line := range bytes.Lines(text) {
			if !isHarmless(string(bytes.TrimSpace(line))) {
				return false
			}
		}
		return true
	}

	for d := jsontext.NewDecoder(bytes.NewReader(text)); ; {
		within, before := d.StackIndex(d.StackDepth())
		token, err := d.ReadToken()
		if err != nil {
			return errors.Is(err, io.EOF)
		}

		isKey := within == '{' && before%2 == 0 && jsonKey.MatchString(token.String())
		if kind := token.Kind(); (kind == '"' || kind == '0') && !isKey && !isHarmless(token.String()) {
			return false
		}
	}
}
