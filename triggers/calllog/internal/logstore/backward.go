package logstore

import (
	"bytes"
	"os"
)

// readBlock is how many bytes are read at a time, unless a line is longer.
const readBlock = 64 << 10

// Backward calls fn for the lines of a file, the last first, until fn returns false. fn must not
// retain a line.
func Backward(name string, fn func(line []byte) (more bool)) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()

	_, err = backward(f, fn)
	return err
}

func backward(f *os.File, fn func(line []byte) bool) (more bool, err error) {
	info, err := f.Stat()
	if err != nil {
		return false, err
	}

	var buf, rest []byte // rest is the end of a line, at the start of buf
	for off := info.Size(); off > 0; {
		n := int(min(off, int64(max(readBlock, len(rest)))))
		off -= int64(n)
		if cap(buf) < n+len(rest) {
			buf = make([]byte, 2*(n+len(rest)))
		}
		buf = buf[:n+len(rest)]
		copy(buf[n:], rest)
		if _, err := f.ReadAt(buf[:n], off); err != nil {
			return false, err
		}

		rest = buf
		for i := bytes.LastIndexByte(rest, '\n'); i >= 0; i = bytes.LastIndexByte(rest, '\n') {
			if line := rest[i+1:]; len(line) > 0 && !fn(line) {
				return false, nil
			}
			rest = rest[:i]
		}
	}
	return len(rest) == 0 || fn(rest), nil
}
