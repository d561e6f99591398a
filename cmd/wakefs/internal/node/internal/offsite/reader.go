package offsite

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"

	"golang.org/x/sync/errgroup"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite/repo"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
)

// Reader reads a copy without a node. It never changes the bucket.
type Reader struct {
	recovery admin.Recovery
	repo     *repo.Repo
	progress func(*admin.OffsiteProgress)
}

// NewReader returns a Reader that passes the progress of its work to a function.
func NewReader(r admin.Recovery, dial Dialer, progress func(*admin.OffsiteProgress)) (*Reader, error) {
	opened, err := dial.open(&r, 0)
	return &Reader{r, opened, progress}, err
}

func (r *Reader) points(ctx context.Context) ([]repo.PointInfo, error) {
	// The loss of one line of text must not prevent a restore. Verify reports it.
	formatErr := r.repo.CheckFormat(ctx)
	if err := unlessDamage(formatErr); err != nil {
		return nil, err
	}
	points, err := r.repo.Points(ctx)
	if err == nil && len(points) == 0 && formatErr != nil {
		return nil, fmt.Errorf("%s has no off-site copy: the objects are gone, or the recovery file has the wrong address",
			r.recovery.URL)
	}
	return points, err
}

// describe takes a nil point for a damaged one.
func describe(info repo.PointInfo, p *repo.Point) admin.OffsitePoint {
	out := admin.OffsitePoint{Name: info.Name(), TakenAt: info.Taken, Damaged: p == nil}
	if p != nil {
		out.Inodes, out.Bytes, out.Lost = p.Inodes, p.Bytes, p.Lost
	}
	return out
}

// List returns the points, oldest first. It reads none of their packs.
func (r *Reader) List(ctx context.Context) ([]admin.OffsitePoint, error) {
	const parallelRequests = 8
	points, err := r.points(ctx)
	if err != nil {
		return nil, err
	}
	list := make([]admin.OffsitePoint, len(points))
	requests, ctx := errgroup.WithContext(ctx)
	requests.SetLimit(parallelRequests)
	for i, info := range points {
		requests.Go(func() error {
			p, err := r.repo.Point(ctx, info)
			list[i] = describe(info, p)
			if fs.KindOf(err) == fs.KindCorrupt {
				return nil
			}
			return err
		})
	}
	return list, requests.Wait()
}

// find returns the point with a name or a number, or the newest if name is empty.
func (r *Reader) find(ctx context.Context, name string) (repo.PointInfo, error) {
	points, err := r.points(ctx)
	if err != nil {
		return repo.PointInfo{}, err
	}
	number, _ := strconv.ParseUint(name, 10, 64) // no point has the number 0
	for _, p := range slices.Backward(points) {
		if name == "" || p.Name() == name || p.Number == number {
			return p, nil
		}
	}
	if len(points) == 0 {
		return repo.PointInfo{}, fmt.Errorf("%s has no point: the first upload has not finished, or the objects are gone",
			r.recovery.URL)
	}
	return repo.PointInfo{}, fmt.Errorf("there is no point %q; `wakefs offsite list` shows them", name)
}

// download writes the metadata of a point into a new directory. It does not sync the files.
func (r *Reader) download(ctx context.Context, info repo.PointInfo, d disk.FS, dir string) (*repo.Point, error) {
	p, err := r.repo.Point(ctx, info)
	if err != nil {
		return nil, err
	}
	if p.MetadataFormat > meta.NewestFormat {
		return nil, fs.Errorf("point", fs.KindUnsupported, info.Name(),
			"it has metadata format %d, and this release knows only %d; use a newer release", p.MetadataFormat, meta.NewestFormat)
	}
	if err := d.MkdirAll(dir); err != nil {
		return nil, err
	}
	var blobs []repo.Blob
	var places []filePlace
	total := uint64(0)
	for _, f := range p.Files {
		at := filePlace{name: path.Join(dir, f.Name)}
		if err := at.write(d, nil); err != nil { // it may have no piece
			return nil, err
		}
		for _, piece := range f.Pieces {
			blobs, places = append(blobs, piece.Blob), append(places, at)
			at.off += int64(piece.Size)
		}
		total += uint64(at.off)
	}
	progress := startPhase(r.progress, "downloading metadata", total)
	return p, r.repo.ReadMany(ctx, blobs, func(i int, data []byte, damage error) error {
		if damage != nil {
			return damage
		}
		progress.add(uint64(blobs[i].Size))
		return places[i].write(d, data)
	})
}

// A filePlace is where a piece belongs.
type filePlace struct {
	name string
	off  int64
}

func (p filePlace) write(d disk.FS, data []byte) error {
	f, err := d.OpenFile(p.name, disk.ReadWrite|disk.Create)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, p.off)
	return errors.Join(err, f.Close())
}
