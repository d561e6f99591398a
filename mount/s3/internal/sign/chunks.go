package sign

import (
	"bufio"
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

// Limits of the framing.
const (
	maxLine         = 4096 // bytes
	maxTrailerLines = 8
)

// chunkReader decodes aws-chunked:
//
//	SIZE[;chunk-signature=SIGNATURE] CRLF DATA CRLF    for each chunk
//	0[;chunk-signature=SIGNATURE] CRLF
//	[NAME:VALUE CRLF [x-amz-trailer-signature:SIGNATURE CRLF]] CRLF
//
// Each signature covers the one before it. A chunk is verified at its end, so it needs no buffer.
type chunkReader struct {
	r       *bufio.Reader
	claim   *Claim // nil if the chunks are not signed
	hash    hash.Hash
	last    string // the last signature that was verified
	claimed string // the signature of the current chunk
	left    int64  // bytes of the current chunk
	begun   bool   // there is a current chunk
	trailer http.Header
}

func newChunkReader(r io.Reader, c *Claim) *chunkReader {
	cr := &chunkReader{r: bufio.NewReaderSize(r, maxLine), claim: c}
	if c != nil {
		cr.hash, cr.last = sha256.New(), c.signature
	}
	return cr
}

func errFraming(what string) error {
	return fault.InvalidRequest.New("the body is not valid aws-chunked: %s", what)
}

// Read must not be called again after an error.
func (c *chunkReader) Read(p []byte) (int, error) {
	if c.left == 0 {
		if err := c.next(); err != nil {
			return 0, err
		}
	}
	n, err := c.r.Read(p[:min(int64(len(p)), c.left)])
	c.left -= int64(n)
	if c.hash != nil {
		c.hash.Write(p[:n])
	}
	return n, unexpected(err)
}

func unexpected(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (c *chunkReader) line() (string, error) {
	b, err := c.r.ReadSlice('\n')
	if err == bufio.ErrBufferFull {
		return "", errFraming("a line is too long")
	}
	return strings.TrimRight(string(b), "\r\n"), err
}

// next ends the current chunk and begins the next. After the last it returns io.EOF.
func (c *chunkReader) next() error {
	if c.begun {
		if rest, err := c.line(); err != nil {
			return unexpected(err)
		} else if rest != "" {
			return errFraming("a chunk is longer than it says")
		}
		if err := c.verifyChunk(); err != nil {
			return err
		}
	}
	head, err := c.line()
	if err != nil {
		return unexpected(err)
	}
	size, signature, _ := strings.Cut(head, ";chunk-signature=")
	n, err := strconv.ParseUint(size, 16, 63)
	if err != nil {
		return errFraming("a chunk has no size")
	}
	c.left, c.claimed, c.begun = int64(n), signature, true
	if n > 0 {
		return nil
	}
	if err := c.verifyChunk(); err != nil {
		return err
	}
	return c.readTrailer()
}

func (c *chunkReader) verifyChunk() error {
	if c.claim == nil {
		return nil
	}
	defer c.hash.Reset()
	return c.verify("-PAYLOAD", emptyHash+"\n"+hex.EncodeToString(c.hash.Sum(nil)), c.claimed)
}

func (c *chunkReader) verify(kind, hashes, signature string) error {
	text := algorithm + kind + "\n" + c.claim.time + "\n" + c.claim.scope + "\n" + c.last + "\n" + hashes
	c.last = signature
	if !equal(signature, c.claim.sign(text)) {
		return fault.SignatureDoesNotMatch.New("the signature of a chunk or of the trailer is wrong")
	}
	return nil
}

// readTrailer reads to the end of the body, and returns io.EOF if all is well. Clients differ in
// where they put empty lines.
func (c *chunkReader) readTrailer() error {
	var signed, signature string
	c.trailer = http.Header{}
	for range maxTrailerLines {
		line, err := c.line()
		if err != nil && err != io.EOF {
			return err
		}
		name, value, ok := strings.Cut(line, ":")
		name, value = strings.ToLower(name), strings.TrimSpace(value)
		switch {
		case line != "" && !ok:
			return errFraming("the trailer has a line that is not a header")
		case name == "x-amz-trailer-signature":
			signature = value
		case line != "":
			c.trailer.Add(name, value)
			signed += name + ":" + value + "\n"
		}
		if err == nil {
			continue
		}
		if c.claim != nil && signed != "" {
			if err := c.verify("-TRAILER", hashOf(signed), signature); err != nil {
				return err
			}
		}
		return io.EOF
	}
	return errFraming("the trailer is too long")
}
