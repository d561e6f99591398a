// Package bucket stores objects in an S3 bucket. Open returns a client for Amazon's S3 or any
// server like it, and NewMem its twin in memory. Both are a Bucket.
//
// The client believes only what is recognizably S3. The page of a proxy or a captive portal never
// counts as a stored, missing or damaged object, nor as an empty listing.
//
// No lock is held while another is taken.
package bucket

import (
	"context"
	iofs "io/fs"
	"math"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Object is an entry of a listing.
type Object struct {
	Name     string    // relative to the URL's prefix
	Size     int64     // bytes
	Modified time.Time // by the server's clock
}

// Bucket is a set of objects. A name is a path in UTF-8, of which no element is empty, "." or "..".
//
// All methods may be called concurrently and are safe to retry. None uses the caller's buffer after
// it returns. Their errors are *fs.Error with the object's name as Path, and these kinds:
//
//	KindPermission   the credentials are refused or have expired, or the clock is wrong
//	KindUnavailable  the link or the server has trouble; try again later
//	KindNoSpace      the bucket is full or over its quota
//	KindInvalid      a wrong argument, URL or region; the bucket does not exist
//	KindCanceled     the context was canceled
//	KindTimeout      the context's deadline has passed
type Bucket interface {
	// Put stores or replaces an object atomically. The server verifies a checksum. A Put that
	// failed may have taken effect, or may still do so.
	Put(ctx context.Context, name string, data []byte) error

	// Get returns an object, in a buffer that the caller owns. It fails with KindNotFound if there
	// is none, and with KindCorrupt if it has more than limit bytes.
	Get(ctx context.Context, name string, limit int64) ([]byte, error)

	// GetRange fills into with an object's bytes from off on. It fails with KindNotFound if there
	// is no object, and with KindCorrupt if it is too short. After an error into holds anything.
	// An empty range succeeds without a request.
	GetRange(ctx context.Context, name string, off int64, into []byte) error

	// Delete removes an object. A missing object is success.
	Delete(ctx context.Context, name string) error

	// List calls visit once for each object whose name begins with prefix, except for folder
	// markers. The order is the server's, which for most is by name. visit may use the bucket. Its
	// error ends the listing, and is returned as it is.
	List(ctx context.Context, prefix string, visit func(Object) error) error
}

// The operations, as errors name them.
const (
	opOpen   = "bucket open"
	opPut    = "bucket put"
	opGet    = "bucket get"
	opDelete = "bucket delete"
	opList   = "bucket list"
)

// validName refuses the names that a proxy or a server could take for another object, or for the
// bucket itself.
func validName(name string) bool { return name != "." && iofs.ValidPath(name) }

func checkContext(ctx context.Context, op, name string) error {
	if err := ctx.Err(); err != nil {
		return fs.E(op, fs.KindOf(err), name, err)
	}
	return nil
}

func checkCall(ctx context.Context, op, name string) error {
	if !validName(name) {
		return fs.Errorf(op, fs.KindInvalid, name, `a name must be UTF-8, and no part of it empty, "." or ".."`)
	}
	return checkContext(ctx, op, name)
}

func checkRange(ctx context.Context, name string, off int64, length int) error {
	if off < 0 || off > math.MaxInt64-int64(length) {
		return fs.Errorf(opGet, fs.KindInvalid, name, "the offset %d is out of range", off)
	}
	return checkCall(ctx, opGet, name)
}
