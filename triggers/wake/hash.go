package wake

import (
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha3"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"hash/fnv"
	"io"
	"io/fs"
)

var hashes = map[string]func() hash.Hash{
	"md5": md5.New, "sha1": sha1.New, "sha256": sha256.New, "sha512": sha512.New,
	"sha3-256": func() hash.Hash { return sha3.New256() }, "sha3-512": func() hash.Hash { return sha3.New512() },
	"crc32":  func() hash.Hash { return crc32.NewIEEE() },
	"crc32c": func() hash.Hash { return crc32.New(crc32.MakeTable(crc32.Castagnoli)) },
	"fnv64a": func() hash.Hash { return fnv.New64a() },
}

// SHA256 returns the SHA-256 digest of a file in lowercase hexadecimal. It streams the file and
// runs as compiled code, so it is faster than hashing in the script.
func (c *Context) SHA256(name string) (string, error) {
	sums, err := c.Hash(name, "sha256")
	if err != nil {
		return "", err
	}
	return sums[0], nil
}

// Hash returns one digest of a file for each algorithm, in lowercase hexadecimal. It reads the file
// only once. The algorithms are md5, sha1, sha256, sha512, sha3-256, sha3-512, crc32 (IEEE), crc32c
// and fnv64a.
func (c *Context) Hash(name string, algorithms ...string) ([]string, error) {
	all := make([]hash.Hash, len(algorithms))
	writers := make([]io.Writer, len(algorithms))
	for i, alg := range algorithms {
		if hashes[alg] == nil {
			return nil, fmt.Errorf("hash %q: %w: unknown algorithm", alg, fs.ErrInvalid)
		}
		all[i] = hashes[alg]()
		writers[i] = all[i]
	}
	f, err := c.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if _, err := io.CopyBuffer(io.MultiWriter(writers...), struct{ io.Reader }{f}, f.copyBuffer()); err != nil {
		return nil, err
	}
	sums := make([]string, len(all))
	for i, h := range all {
		sums[i] = hex.EncodeToString(h.Sum(nil))
	}
	return sums, nil
}

// Copy copies the contents of src to dst and returns the number of bytes copied. dst inherits the
// owner and permissions of src, as described at [Context.WriteFileFrom].
//
// On a node the copy shares the source's data, so it is quick and takes no space. The bytes still
// count as read and written.
func (c *Context) Copy(src, dst string) (int64, error) {
	f, err := c.Open(src)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	var n int64
	err = c.writeBeside(dst, src, func(w *Writer) (err error) {
		if n, err = w.share(f); errors.Is(err, ErrNotSupported) {
			n, err = io.CopyBuffer(struct{ io.Writer }{w}, struct{ io.Reader }{f}, f.copyBuffer())
		}
		return err
	})
	return n, err
}

// share makes a new, empty file share the data of f. It returns ErrNotSupported as Host.Share does,
// or if f is so small that copying it is as quick.
func (w *Writer) share(f *File) (int64, error) {
	if f.Size() <= firstRead {
		return 0, ErrNotSupported
	}
	if err := w.c.beginRequest(); err != nil {
		return 0, pathErr("write", w.path, err)
	}
	n, err := w.c.host.Share(w.h, f.h, f.Size())
	w.c.read.Add(n)
	w.c.written.Add(n)
	return n, pathErr("write", w.path, err)
}
