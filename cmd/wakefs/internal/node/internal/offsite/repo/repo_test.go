package repo

import (
	"bytes"
	"errors"
	"math"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/mount/s3/bucket"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newRepo(t *testing.T) *Repo {
	r, err := New(bucket.NewMem(), make([]byte, KeySize))
	must(t, err)
	return r
}

// store puts data into a pack, and returns the blobs and the object.
func store(t *testing.T, r *Repo, id fs.PackID, data ...[]byte) (blobs []Blob, object []byte) {
	p, err := r.NewPacker(func() fs.PackID { return id })
	must(t, err)
	for _, d := range data {
		if !p.Fits(len(d)) {
			t.Fatalf("%d bytes do not fit after %d", len(d), p.Len())
		}
		blobs = append(blobs, Blob{p.Add(d), uint32(len(d))})
	}
	_, err = p.Flush(t.Context())
	must(t, err)
	object, err = r.bucket.Get(t.Context(), PackName(id), MaxPack)
	must(t, err)
	return blobs, object
}

// damagedAmong returns the blobs that are reported as damaged. The others must have their data.
func damagedAmong(t *testing.T, r *Repo, blobs []Blob, want [][]byte) (bad []int) {
	visits := 0
	must(t, r.ReadMany(t.Context(), blobs, func(i int, data []byte, damage error) error {
		visits++
		e, _ := errors.AsType[*fs.Error](damage)
		if e != nil && e.Path == PackName(blobs[i].At.Pack) && data == nil {
			bad = append(bad, i)
		} else if damage != nil || !bytes.Equal(data, want[i]) {
			t.Errorf("blob %d is %.20q, %v", i, data, damage)
		}
		return nil
	}))
	if visits != len(blobs) {
		t.Errorf("%d visits for %d blobs", visits, len(blobs))
	}
	return bad
}

func TestTwoFullStripesShareAPack(t *testing.T) {
	r, rng, noise := newRepo(t), testkit.Rand(t), make([]byte, MaxBlob)
	for i := range noise {
		noise[i] = byte(rng.Uint32())
	}
	blobs, _ := store(t, r, 1, noise, noise)
	// During a refill, two stripes have one location.
	if bad := damagedAmong(t, r, append(blobs, blobs[0]), [][]byte{noise, noise, noise}); bad != nil {
		t.Errorf("the blobs %v are damaged", bad)
	}
}

func TestDamageCostsOnlyItsBlobs(t *testing.T) {
	r, data := newRepo(t), [][]byte{[]byte("one"), []byte("two"), []byte("six")}
	blobs, object := store(t, r, 1, data...)
	_, other := store(t, r, 2, data...)
	all, size := []int{0, 1, 2}, len(object)/3
	check := func(what string, damaged []byte, want []int) {
		must(t, r.bucket.Put(t.Context(), PackName(1), damaged))
		if got := damagedAmong(t, r, blobs, data); !slices.Equal(got, want) {
			t.Errorf("%s: the blobs %v are damaged, want %v", what, got, want)
		}
	}
	for i := range object {
		altered := bytes.Clone(object)
		altered[i] ^= 1
		check("altered", altered, []int{i / size})
		check("truncated", object[:i], all[i/size:])
	}
	check("another pack", other, all)
	check("reordered", slices.Concat(object[size:2*size], object[:size], object[2*size:]), all[:2])
}

var samplePoint = &Point{
	MetadataFormat: 5, Inodes: 7, Bytes: 1 << 40, Lost: 2,
	Files:   []File{{"000004.sst", []Piece{{Blob{fs.Location{Pack: 9, Off: 1, Len: 2}, 3}, Hash{4}}}}, {Name: "marker"}},
	Late:    []fs.Locate{{Stripe: 5, At: fs.Location{Pack: 8, Len: 6}}},
	Packs:   PackSet{{8, 9}, {math.MaxUint64, math.MaxUint64}},
	Secrets: map[string][]byte{"a": []byte("b")},
}

func TestPoints(t *testing.T) {
	r, ctx := newRepo(t), t.Context()
	older, newer := PointInfo{Number: 999_999, Taken: time.Unix(2e9, 0)}, PointInfo{Number: 1_000_000, Taken: time.Unix(0, 0)}
	must(t, r.PutPoint(ctx, older, samplePoint))
	object, err := r.bucket.Get(ctx, pointPrefix+older.Name(), maxObject)
	must(t, err)
	for _, name := range []string{newer.Name(), newer.Name() + ".bak", "README"} {
		must(t, r.bucket.Put(ctx, pointPrefix+name, object))
	}
	list, err := r.Points(ctx)
	if err != nil || len(list) != 2 || list[1].Name() != newer.Name() {
		t.Fatalf("the points are %v, %v", list, err)
	}
	if p, err := r.Point(ctx, list[0]); !reflect.DeepEqual(p, samplePoint) {
		t.Errorf("the point is %+v, %v", p, err)
	}
	if _, err := r.Point(ctx, list[1]); fs.KindOf(err) != fs.KindCorrupt {
		t.Errorf("an old point under a new name gives %v", err)
	}
	if got := slices.Collect(samplePoint.Packs.All); !slices.Equal(got, []fs.PackID{8, 9, math.MaxUint64}) {
		t.Errorf("the packs are %v", got)
	}
}

func TestLaterFormatIsRefused(t *testing.T) {
	r := newRepo(t)
	must(t, r.Claim(t.Context(), "system"))
	must(t, r.bucket.Put(t.Context(), FormatObject, []byte("wakefs off-site copy, format 2\n")))
	if _, err := r.Owner(t.Context()); fs.KindOf(err) != fs.KindUnsupported {
		t.Errorf("got %v", err)
	}
}

func FuzzDecodePoint(f *testing.F) {
	f.Add(samplePoint.append(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		p, err := decodePoint(data)
		if err != nil {
			return
		}
		if again, err := decodePoint(p.append(nil)); !reflect.DeepEqual(p, again) {
			t.Errorf("%+v becomes %+v, %v", p, again, err)
		}
	})
}
