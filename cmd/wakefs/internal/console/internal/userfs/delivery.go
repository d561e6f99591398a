package userfs

import (
	"context"
	"path"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
)

// A Delivery is deposits that appear at once. It adds to no folder that exists below Folder: one
// whose name is taken gets a number. The files that are in Folder itself share one number.
type Delivery struct {
	Folder       fs.Ino
	Files        []Parcel
	Xattr, Value string // as in a Deposit
}

// A Parcel is a file of a delivery.
type Parcel struct {
	Source   fs.Attr  // of a file with its content, which the user may read
	Names    []string // as in a Deposit
	Modified time.Time
}

// Deliver creates the files in one Tx, and returns their paths. last returns further operations for
// that Tx, which need no permission. After KindConflict the caller may try again.
func (u *FS) Deliver(ctx context.Context, d *Delivery, last func() ([]fs.Op, error)) (paths []string, err error) {
	err = u.view(ctx, func(o *op) error {
		if paths, err = o.deliver(d); err != nil {
			return err
		}
		ops, err := last()
		if err != nil {
			return err
		}
		return o.commitUnchecked(ops...)
	})
	return paths, err
}

// A place is a folder that gets files of a delivery.
type place struct {
	ino   fs.Ino
	path  string
	given map[string]bool // the names that the delivery has given in it
}

func (o *op) deliver(d *Delivery) (paths []string, err error) {
	base, err := o.depositBase(d.Folder)
	if err != nil {
		return nil, err
	}

	top := &place{base.dir.Ino, base.path, map[string]bool{}}
	places := map[string]*place{"": top} // by the sender's path
	var loose []string
	for _, f := range d.Files {
		if len(f.Names) == 1 {
			loose = append(loose, f.Names[0])
		}
		if _, err := o.placeFor(places, f.Names[:len(f.Names)-1]); err != nil {
			return nil, err
		}
	}

	for _, made := range places {
		base.way = append(base.way, made.ino)
	}
	if err := o.avoidScripts(&base); err != nil {
		return nil, err
	}

	number, err := o.freeNumber(top.ino, loose...)
	if err != nil {
		return nil, at(base.path, err)
	}
	for i := range d.Files {
		f, last := &d.Files[i], len(d.Files[i].Names)-1
		name := script.Numbered(f.Names[last], 1)
		if last == 0 {
			name = script.Numbered(f.Names[last], number)
		}

		p, err := o.deliverFile(d, f, places[strings.Join(f.Names[:last], "/")], name)
		if err != nil {
			return nil, at(base.path, err)
		}
		paths = append(paths, p)
	}
	return paths, nil
}

// placeFor returns the folder for a path of the sender, and creates it the first time.
func (o *op) placeFor(places map[string]*place, names []string) (*place, error) {
	key := strings.Join(names, "/")
	if known := places[key]; known != nil {
		return known, nil
	}
	parent, err := o.placeFor(places, names[:len(names)-1])
	if err != nil {
		return nil, err
	}

	name, err := o.freeName(parent.ino, names[len(names)-1])
	if err != nil {
		return nil, at(parent.path, err)
	}
	a, err := o.createFolder(parent.ino, name, 0o777)
	if err != nil {
		return nil, at(parent.path, err)
	}

	parent.given[name] = true
	places[key] = &place{a.Ino, path.Join(parent.path, name), map[string]bool{}}
	return places[key], nil
}

func (o *op) deliverFile(d *Delivery, f *Parcel, in *place, name string) (_ string, err error) {
	if in.given[name] { // a phone may call each photo image.jpg
		if name, err = o.freeName(in.ino, f.Names[len(f.Names)-1]); err != nil {
			return "", err
		}
	}
	in.given[name] = true

	p := path.Join(in.path, name)
	if err := o.writable(p, false); err != nil {
		return "", err
	}
	a, err := o.create(in.ino, "", fs.ModeRegular|0o666)
	if err != nil {
		return "", err
	}

	ops := []fs.Op{&fs.SetXattr{Ino: a.Ino, Name: d.Xattr, Value: []byte(d.Value)}}
	if f.Source.Size > 0 {
		ops = append(ops, &fs.Clone{Src: f.Source.Ino, Dst: a.Ino, Len: f.Source.Size})
	}
	_, err = o.propose(append(ops, &fs.Publish{Ino: a.Ino, Parent: in.ino, Name: name})...)
	o.last = append(o.last, (&Upload{Modified: f.Modified}).date(a.Ino)...)
	return p, err
}
