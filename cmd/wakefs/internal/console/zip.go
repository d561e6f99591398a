package console

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/zipstream"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

const (
	// omissionsName is the file in a zip that lists what it lacks.
	omissionsName = "NOT-INCLUDED.txt"
	maxOmissions  = 1 << 20 // bytes of it
)

// downloadZip streams a selection. After an error it breaks the connection, and the stream lacks
// the central directory, so neither a browser nor unzip takes it for a whole archive.
func downloadZip(r *request) (reply, error) {
	r.asked = true // it changes nothing
	s, err := r.selected()
	if err != nil {
		return nil, err
	}
	var tops []userfs.Entry
	for _, p := range s.paths {
		a, err := r.user.files.Stat(r.Context(), p)
		if err != nil {
			return nil, err
		}
		tops = append(tops, userfs.Entry{Path: p, Attr: a})
	}
	name := path.Base(s.dir)
	if len(tops) == 1 {
		name = path.Base(tops[0].Path)
		if err := r.checkReadable(tops[0]); err != nil {
			return nil, err
		}
	}
	if name == "/" {
		name = "files"
	}
	r.nameFile("attachment", name+".zip")
	r.w.Header().Set("Content-Type", "application/zip")
	r.w.Header().Set("X-Accel-Buffering", "no") // or nginx would copy it to its disk
	if _, inStream := r.w.(nowhere); inStream || r.Method == http.MethodHead {
		return nil, nil
	}
	z := &zipper{ctx: r.Context(), files: r.user.files, dir: s.dir, note: omissionsName}
	z.out = zipstream.NewWriter(r.w, r.s.newSpool)
	if err := errors.Join(z.write(tops), z.out.Close()); err != nil {
		if r.Context().Err() == nil {
			r.s.o.Log.Warn("a zip download has broken off", "folder", s.dir, "err", err)
		}
		panic(http.ErrAbortHandler)
	}
	return nil, nil
}

func (r *request) checkReadable(e userfs.Entry) (err error) {
	if e.Attr.IsDir() {
		_, _, err = r.user.files.Names(r.Context(), e.Path, "", 1)
	} else if e.Attr.IsRegular() {
		err = r.user.files.CheckRead(r.Context(), e.Path)
	}
	return err
}

// newSpool returns a file in the data directory that has no name, so that a crash leaves nothing.
func (s *Server) newSpool() (zipstream.Spool, error) {
	name := "zip-" + rand.Text()
	f, err := disk.NewFile(s.o.Dir, name)
	if err != nil {
		return nil, err
	}
	if err := s.o.Dir.Remove(name); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// A zipper writes what a user may read, and lists the rest.
type zipper struct {
	ctx   context.Context
	files *userfs.FS
	out   *zipstream.Writer
	dir   string // that the names start from

	note      string // a name for the list that no entry has
	omissions strings.Builder
	omitted   int
}

func (z *zipper) write(tops []userfs.Entry) error {
	for _, e := range tops {
		if err := z.add(e); err != nil {
			return err
		}
	}
	if z.omitted > 0 {
		text := "This archive lacks " + count(z.omitted, "item") + ":\n\n" + z.omissions.String()
		if z.omissions.Len() >= maxOmissions {
			text += "The list is cut off here.\n"
		}
		h := zipstream.Header{Name: z.note, Mode: fs.ModeRegular | 0o644, Modified: time.Now()}
		if err := z.out.AddText(h, text); err != nil {
			return err
		}
	}
	return z.out.Finish()
}

func (z *zipper) omit(e userfs.Entry, reason string) {
	z.omitted++
	if z.omissions.Len() < maxOmissions {
		fmt.Fprintf(&z.omissions, "%q: %s\n", relative(z.dir, e.Path), reason)
	}
}

// omitOrFail lists an entry that cannot be opened for a reason of its own, and returns any other
// error.
func (z *zipper) omitOrFail(e userfs.Entry, err error) error {
	switch {
	case userfs.IsDenied(err):
		z.omit(e, "you may not read it")
	case userfs.IsMissing(err):
		z.omit(e, "it was moved or deleted during the download")
	case fs.KindOf(err) == fs.KindNameTooLong:
		z.omit(e, "its path is too long")
	default:
		return err
	}
	return nil
}

func (z *zipper) add(e userfs.Entry) error {
	h := zipstream.Header{
		Name: relative(z.dir, e.Path), Modified: time.Unix(0, e.Attr.Mtime),
		Mode: e.Attr.Mode & (fs.ModeType | fs.ModePerm),
	}
	if strings.EqualFold(h.Name, z.note) {
		z.note = rand.Text()[:8] + "-" + omissionsName
	}
	switch {
	case zipstream.Escapes(h.Name):
		z.omit(e, "on Windows its name would lead out of the folder")
	case e.Attr.IsDir():
		return z.addFolder(e, h)
	case e.Attr.IsRegular():
		f, err := z.files.Open(z.ctx, e.Path)
		if err != nil {
			return z.omitOrFail(e, err)
		}
		defer f.Close()
		h.Size = f.Size()
		return z.out.Add(h, f)
	case e.Attr.Mode&fs.ModeType == fs.ModeSymlink:
		target, err := z.files.Readlink(z.ctx, e.Path)
		if err != nil {
			return z.omitOrFail(e, err)
		}
		return z.out.AddText(h, target)
	default:
		z.omit(e, "it is a pipe, a socket or a device")
	}
	return nil
}

func (z *zipper) addFolder(dir userfs.Entry, h zipstream.Header) error {
	if h.Name != "" { // else it is the root
		h.Name += "/"
		if err := z.out.AddText(h, ""); err != nil {
			return err
		}
	}
	var broken error // within an entry, after which the archive cannot go on
	err := z.files.Each(z.ctx, dir, func(e userfs.Entry) error {
		broken = z.add(e)
		return broken
	})
	if broken != nil {
		return broken
	}
	return z.omitOrFail(dir, err)
}
