package e2e

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"image"
	"image/png"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
	"syscall"
)

// list returns the files or the folders below a folder, other than those of the samples.
func (l *lab) list(top string, folders bool) (list []string) {
	// Samples remove files meanwhile, so errors do not count.
	_ = fs.WalkDir(os.DirFS(l.path()), top, func(p string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
		case d.Name() == "thumbs":
			return fs.SkipDir
		case d.IsDir() == folders && d.Name() != "SHA256SUMS" && d.Name()[0] != '.':
			list = append(list, p)
		}
		return nil
	})
	return list
}

func (l *lab) oneOf(list []string) string { return list[l.rng.IntN(len(list))] }

func (l *lab) content(ext string) []byte {
	word := fmt.Sprint("w", l.rng.IntN(1000))
	var b bytes.Buffer
	switch ext {
	case ".csv":
		b.WriteString("word\n" + word + "\n")
	case ".png":
		l.must(png.Encode(&b, image.NewGray(image.Rect(0, 0, 1+l.rng.IntN(50), 1+l.rng.IntN(50)))))
	case ".docx":
		z := zip.NewWriter(&b)
		w, err := z.Create("word/document.xml")
		l.must(err)
		_, err = io.WriteString(w, "<d><p><t>"+word+"</t></p></d>")
		l.must(errors.Join(err, z.Close()))
	default:
		b.WriteString(word + "\n")
	}
	return b.Bytes()
}

// work makes random changes, without waiting for the samples.
func (l *lab) work(changes int) {
	for range changes {
		files, folders := l.list("lab", false), l.list("lab", true)[1:]
		ext := l.oneOf([]string{".csv", ".png", ".docx", ".txt"})
		file := path.Join(l.oneOf(folders), fmt.Sprint(l.rng.IntN(5), ext))
		kind := l.rng.IntN(13)
		if kind > 2 && len(files) > 0 {
			file = l.oneOf(files)
		} else {
			kind %= 3
		}

		other := path.Join(l.oneOf(folders), fmt.Sprint(l.rng.IntN(5), path.Ext(file)))
		err := l.change(kind, file, other, l.oneOf(folders), l.oneOf(folders))
		l.t.Logf("change %d of %s, with %s: %v", kind, file, other, err)
	}
}

// change makes one change. The kernel may refuse it, as if a name is taken.
func (l *lab) change(kind int, file, other, folder, parent string) error {
	isFixed := strings.Count(folder, "/") == 1
	switch user := labUsers[l.rng.IntN(len(labUsers))]; kind {
	case 0, 1, 3:
		return os.WriteFile(l.path(file), l.content(path.Ext(file)), 0o644)
	case 2:
		_, err := l.s3.OK(l.t.Context(), "PUT", "/"+file, l.content(path.Ext(file)))
		return err
	case 4:
		if ext := path.Ext(file); ext == ".csv" || ext == ".txt" {
			l.script("echo more >> mnt/%s", file)
		}
		return nil
	case 5:
		l.script("truncate -s 3M mnt/%s/sparse.bin", folder)
		return nil
	case 6:
		return os.Rename(l.path(file), l.path(other))
	case 7:
		if isFixed {
			return os.Mkdir(l.path(folder, l.oneOf([]string{"a", "b", "d"})), 0o755)
		}
		return syscall.Rename(l.path(folder), l.path(parent, l.oneOf([]string{"a", "e", "f"})))
	case 8:
		return os.Link(l.path(file), l.path(other))
	case 9:
		return errors.Join(os.Chmod(l.path(file), []fs.FileMode{0o600, 0o640, 0o644}[l.rng.IntN(3)]), os.Chown(l.path(file), user, user))
	case 10:
		return errors.Join(os.Chmod(l.path(folder), []fs.FileMode{0o700, 0o755}[l.rng.IntN(2)]), os.Chown(l.path(folder), user, user))
	}
	return os.Remove(l.path(file))
}
