package e2e

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"image"
	"image/png"
	"io/fs"
	"os"
	"path"
	"strings"
	"syscall"
)

// list returns the files or the folders below a folder, other than those of the samples.
func (l *lab) list(top string, folders bool) (list []string) {
	err := fs.WalkDir(os.DirFS(l.path()), top, func(p string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.Name() == "thumbs" || d.Name() == ".by-hash":
			return fs.SkipDir
		case d.IsDir() == folders && d.Name() != "SHA256SUMS" && d.Name()[0] != '.':
			list = append(list, p)
		}
		return nil
	})
	l.must(err)
	return list
}

func (l *lab) oneOf(list []string) string { return list[l.rng.IntN(len(list))] }

// line returns a random line for a kind of text file, and nothing for other files.
func (l *lab) line(ext string) string {
	switch ext {
	case ".txt":
		return fmt.Sprintf("w%d w%d\n", l.rng.IntN(5), l.rng.IntN(1000))
	case ".csv":
		return fmt.Sprintln(l.rng.IntN(1000))
	case ".jsonl":
		return fmt.Sprintf(`{"time":"2026-01-%d"}`+"\n", 10+l.rng.IntN(10))
	case ".log":
		return fmt.Sprintln(l.oneOf([]string{"INFO", "WARN", "ERROR"}), l.rng.IntN(1000))
	}
	return ""
}

func (l *lab) content(ext string) []byte {
	var b bytes.Buffer
	switch ext {
	case ".csv":
		b.WriteString("n\n")
	case ".bin":
		fmt.Fprintln(&b, l.rng.IntN(1000))
	case ".log":
		fmt.Fprintf(&b, "2026-01-%dT10:00:00Z ", 10+l.rng.IntN(10))
	case ".png":
		l.must(png.Encode(&b, image.NewGray(image.Rect(0, 0, 1+l.rng.IntN(50), 1+l.rng.IntN(50)))))
	case ".docx":
		z := zip.NewWriter(&b)
		w, err := z.Create("word/document.xml")
		l.must(err)
		_, err = fmt.Fprintf(w, "<d><p><t>w%d</t></p></d>", l.rng.IntN(1000))
		l.must(errors.Join(err, z.Close()))
	}
	b.WriteString(l.line(ext))
	return b.Bytes()
}

// work makes random changes, without waiting for the samples.
func (l *lab) work(changes int) {
	for range changes {
		files, folders := l.list("lab", false), l.list("lab", true)[1:]
		ext := l.oneOf([]string{".csv", ".png", ".docx", ".txt", ".log", ".jsonl"})
		file := path.Join(l.oneOf(folders), fmt.Sprint(l.rng.IntN(5), ext))
		kind := l.rng.IntN(14)
		if kind > 2 && len(files) > 0 {
			file = l.oneOf(files)
		} else {
			kind %= 3
		}

		other := path.Join(l.oneOf(folders), fmt.Sprint(l.rng.IntN(5), path.Ext(file)))
		l.t.Logf("change %d of %s, with %s", kind, file, other)
		l.must(l.change(kind, file, other, l.oneOf(folders), l.oneOf(folders)))
		l.indexOpenedFolders()
	}
}

// indexOpenedFolders does what the first lines of wordindex ask for after a folder is opened again.
func (l *lab) indexOpenedFolders() {
	for _, folder := range l.list(labIn, true) {
		var st syscall.Stat_t
		l.must(syscall.Stat(l.path(folder), &st))
		isClosed := st.Mode&0o001 == 0
		if l.closed[st.Ino] && !isClosed && l.triggers()["wordindex"].Version != "" {
			l.ok("function", "run", "wordindex", "--over", "/"+folder+"/**/*.txt")
		}
		l.closed[st.Ino] = isClosed
	}
}

// change makes one change. It returns an error unless the outcome is one that a local disk gives.
func (l *lab) change(kind int, file, other, folder, parent string) error {
	isFixed := strings.Count(folder, "/") == 1
	switch user := labUsers[l.rng.IntN(len(labUsers))]; kind {
	case 0, 1, 3:
		return os.WriteFile(l.path(file), l.content(path.Ext(file)), 0o644)
	case 2:
		_, err := l.s3.OK(l.t.Context(), "PUT", file, l.content(path.Ext(file)))
		return err
	case 4:
		if line := l.line(path.Ext(file)); line != "" {
			l.script("printf '%s' >> mnt/%s", line, file)
		}
		return nil
	case 5:
		l.script("truncate -s 3M mnt/%s/sparse.bin", folder)
		return nil
	case 6:
		return os.Rename(l.path(file), l.path(other))
	case 7:
		if isFixed {
			return l.mkdir(path.Join(folder, l.oneOf([]string{"a", "b", "d"})))
		}
		return l.moveFolder(folder, path.Join(parent, l.oneOf([]string{"a", "e", "f"})))
	case 8:
		return l.link(file, other)
	case 9:
		return errors.Join(os.Chmod(l.path(file), []fs.FileMode{0o600, 0o640, 0o644}[l.rng.IntN(3)]), os.Chown(l.path(file), user, user))
	case 10:
		return errors.Join(os.Chmod(l.path(folder), []fs.FileMode{0o700, 0o755}[l.rng.IntN(2)]), os.Chown(l.path(folder), user, user))
	case 11:
		content, err := os.ReadFile(l.path(file))
		l.must(err)
		return os.WriteFile(l.path(other), content, 0o644)
	case 12:
		// The folder moves before the samples react.
		if dir := path.Dir(file); strings.Count(dir, "/") > 1 {
			return errors.Join(os.Remove(l.path(file)), l.moveFolder(dir, path.Join(parent, "g")))
		}
	}
	return os.Remove(l.path(file))
}

func (l *lab) isTaken(name string) bool {
	_, err := os.Lstat(l.path(name))
	if errors.Is(err, syscall.ENOENT) {
		return false
	}
	l.must(err)
	return true
}

func (l *lab) mkdir(folder string) error {
	taken := l.isTaken(folder)
	err := os.Mkdir(l.path(folder), 0o755)
	if taken {
		return wantRefusal(err, syscall.EEXIST)
	}
	return err
}

func (l *lab) link(file, name string) error {
	taken := l.isTaken(name)
	err := os.Link(l.path(file), l.path(name))
	if taken {
		return wantRefusal(err, syscall.EEXIST)
	}
	// dedup may replace the file after the kernel has looked it up, and no link revives an inode.
	if errors.Is(err, syscall.ENOENT) && strings.HasPrefix(file, labAway+"/") {
		return nil
	}
	return err
}

func (l *lab) moveFolder(from, to string) error {
	taken := to != from && l.isTaken(to)
	err := syscall.Rename(l.path(from), l.path(to)) // os.Rename would not replace an empty folder
	if strings.HasPrefix(to, from+"/") {
		return wantRefusal(err, syscall.EINVAL)
	}
	// The samples add and remove their own files, so the folder may be empty or not.
	if err == nil || (taken && errors.Is(err, syscall.ENOTEMPTY)) {
		return nil
	}
	return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
}

func wantRefusal(err error, want syscall.Errno) error {
	if !errors.Is(err, want) {
		return fmt.Errorf("the change has ended with %v, want %q", err, want)
	}
	return nil
}
