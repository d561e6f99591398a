package objects

import (
	"context"
	"crypto/md5"
	"sync"

	"github.com/wakefs/wakefs/mount/s3/internal/checksum"
)

// maxSums is how many MD5s a Store remembers, in about 5 MiB.
const maxSums = 100_000

type md5Sum = [md5.Size]byte

// sumCache has the MD5s of contents, by their ETags.
type sumCache struct {
	mu     sync.Mutex
	byETag map[md5Sum]md5Sum
}

func (c *sumCache) get(etag md5Sum) (md5Sum, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	sum, known := c.byETag[etag]
	return sum, known
}

// put evicts at random. A sync asks in the same order each time, so the oldest entry is due next.
func (c *sumCache) put(etag, sum md5Sum) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byETag == nil {
		c.byETag = map[md5Sum]md5Sum{}
	}
	for other := range c.byETag {
		if len(c.byETag) < maxSums {
			break
		}
		delete(c.byETag, other)
	}
	c.byETag[etag] = sum
}

// ContentMD5 returns the MD5 of an object, which it may have to read. Its errors are those of Read.
func (s *Store) ContentMD5(ctx context.Context, o *Object) ([md5.Size]byte, error) {
	if sum, known := s.sums.get(o.MD5); known {
		return sum, nil
	}

	d, err := s.digestOf(ctx, o, 0, o.Size, checksum.None)
	if err != nil {
		return md5Sum{}, err
	}
	s.sums.put(o.MD5, d.MD5)
	return d.MD5, nil
}
