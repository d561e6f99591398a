package repo

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3/bucket"
)

// Point is the file system at one moment. It needs no other point.
type Point struct {
	MetadataFormat uint32
	Inodes         uint64
	Bytes          uint64 // of all live stripes
	Lost           uint64 // live stripes that neither the disks nor the copy had

	Files []File      // of the metadata's store, which has the locations of the stripes
	Late  []fs.Locate // locations that the store lacks, by stripe
	Packs PackSet     // all that the files and the stripes are in
	// Secrets holds the notes that the file system's authority has encrypted, in plain. The
	// authority itself never leaves the site.
	Secrets map[string][]byte
}

// File is a file of the metadata's store.
type File struct {
	Name   string
	Pieces []Piece
}

// Piece is a part of a file.
type Piece struct {
	Blob
	Hash Hash
}

// Hash identifies the data of a piece.
type Hash = [sha256.Size]byte

// PointInfo is what a listing says about a point.
type PointInfo struct {
	Number uint64    // a later point has a higher one
	Taken  time.Time // by the node's clock, in whole seconds
	Stored time.Time // by the bucket's clock
}

const (
	pointPrefix = "points/"
	timeInName  = "2006-01-02_15.04.05Z"
)

// Name returns the name of a point, such as 000042_2026-12-28_09.15.00Z.
func (p PointInfo) Name() string {
	return fmt.Sprintf("%06d_%s", p.Number, p.Taken.UTC().Format(timeInName))
}

// ParsePoint is the inverse of PointInfo.Name. The result of any other text has another name.
func ParsePoint(name string) (p PointInfo) {
	number, taken, _ := strings.Cut(name, "_")
	p.Number, _ = strconv.ParseUint(number, 10, 63)
	p.Taken, _ = time.Parse(timeInName, taken)
	return p
}

// Points lists the points, oldest first. It ignores objects with other names.
func (r *Repo) Points(ctx context.Context) (list []PointInfo, err error) {
	err = r.bucket.List(ctx, pointPrefix, func(o bucket.Object) error {
		name := strings.TrimPrefix(o.Name, pointPrefix)
		p := ParsePoint(name)
		p.Stored = o.Modified
		if p.Name() == name {
			list = append(list, p)
		}
		return nil
	})
	slices.SortFunc(list, func(a, b PointInfo) int {
		return cmp.Or(cmp.Compare(a.Number, b.Number), a.Stored.Compare(b.Stored))
	})
	return list, err
}

// PutPoint stores a point. All packs that it names must have been stored.
func (r *Repo) PutPoint(ctx context.Context, info PointInfo, p *Point) error {
	return r.putSealed(ctx, pointPrefix+info.Name(), p.append(nil))
}

// Point reads a point.
func (r *Repo) Point(ctx context.Context, info PointInfo) (*Point, error) {
	name := pointPrefix + info.Name()
	data, err := r.getSealed(ctx, name)
	if err != nil {
		return nil, err
	}
	p, err := decodePoint(data)
	if err != nil {
		return nil, damaged(name, "it cannot be decoded: "+err.Error())
	}
	return p, nil
}

// DeletePoint deletes a point, if it exists.
func (r *Repo) DeletePoint(ctx context.Context, info PointInfo) error {
	return r.bucket.Delete(ctx, pointPrefix+info.Name())
}
