package repo

import (
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// A point is encoded like the metadata's records (package fs). Later releases may append fields.

func (p *Point) append(b []byte) []byte {
	b = fs.AppendUint(b, p.MetadataFormat)
	b = fs.AppendUint(b, p.Inodes)
	b = fs.AppendUint(b, p.Bytes)
	b = fs.AppendUint(b, p.Lost)
	b = fs.AppendUint(b, uint(len(p.Files)))
	for i := range p.Files {
		b = p.Files[i].append(b)
	}
	b = fs.AppendUint(b, uint(len(p.Late)))
	for _, late := range p.Late {
		b = late.At.Append(fs.AppendUint(b, late.Stripe))
	}
	b = fs.AppendUint(b, uint(len(p.Packs)))
	for _, run := range p.Packs {
		b = fs.AppendUint(b, run.First)
		b = fs.AppendUint(b, run.Last-run.First)
	}
	b = fs.AppendUint(b, uint(len(p.Secrets)))
	for _, name := range slices.Sorted(maps.Keys(p.Secrets)) {
		b = fs.AppendBytes(b, name)
		b = fs.AppendBytes(b, p.Secrets[name])
	}
	return b
}

func decodePoint(data []byte) (*Point, error) {
	d := &fs.Decoder{B: data}
	p := &Point{MetadataFormat: d.Uint32(), Inodes: d.Uint(), Bytes: d.Uint(), Lost: d.Uint()}
	for range d.Count() {
		f := decodeFile(d)
		if f.Name != path.Base(f.Name) || f.Name == ".." {
			return nil, fmt.Errorf("%q is not the name of a file", f.Name)
		}
		p.Files = append(p.Files, f)
	}
	for range d.Count() {
		p.Late = append(p.Late, fs.Locate{Stripe: fs.StripeID(d.Uint()), At: fs.DecodeLocation(d)})
	}
	for range d.Count() {
		first := fs.PackID(d.Uint())
		p.Packs = append(p.Packs, Run{first, first + fs.PackID(d.Uint32())})
	}
	p.Secrets = map[string][]byte{}
	for range d.Count() {
		name := d.String()
		p.Secrets[name] = d.Bytes()
	}
	return p, d.Err
}

func (f *File) append(b []byte) []byte {
	b = fs.AppendBytes(b, f.Name)
	b = fs.AppendUint(b, uint(len(f.Pieces)))
	for _, piece := range f.Pieces {
		b = piece.At.Append(b)
		b = fs.AppendUint(b, piece.Size)
		b = fs.AppendBytes(b, piece.Hash[:])
	}
	return b
}

func decodeFile(d *fs.Decoder) File {
	f := File{Name: d.String()}
	for range d.Count() {
		piece := Piece{Blob: Blob{At: fs.DecodeLocation(d), Size: d.Uint32()}}
		copy(piece.Hash[:], d.Bytes())
		f.Pieces = append(f.Pieces, piece)
	}
	return f
}
