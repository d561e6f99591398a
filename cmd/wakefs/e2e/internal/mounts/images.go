package mounts

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"
)

// An image is a file that is overwritten in place, as a disk image is. Each mount writes one, and
// reads all of them through descriptors that stay open for writing. A block is too large to be
// inline, and each of its pages names the step that wrote it.
const (
	imagePage   = 4 << 10
	imageBlock  = 8 * imagePage
	imageBlocks = 4
	imageSize   = imageBlocks * imageBlock

	firstLabel = "never-written"
	overwrites = "overwrite" // the name of imageWriter
)

var (
	imageWriter = workload{
		name: overwrites, pace: 3 * time.Second, start: startImageWriter, judge: judgeImages,
	}
	imageReader = workload{
		name: "read in place", pace: 2 * time.Second, follows: true,
		start: startImageReader, judge: judgeImageReaders,
	}
)

func imageFile(mount int) string { return fmt.Sprint("images/", mount) }

// pageOf returns the content of the page at an offset, for a label.
func pageOf(label string, offset int64) []byte {
	line := fmt.Sprintf("%s %d\n", label, offset)
	return bytes.Repeat([]byte(line), imagePage/len(line)+1)[:imagePage]
}

func pagesOf(label string, offset, length int64) (pages []byte) {
	for at := offset; at < offset+length; at += imagePage {
		pages = append(pages, pageOf(label, at)...)
	}
	return pages
}

// labelOf is the inverse of pageOf. It returns "damaged" for any other content.
func labelOf(page []byte, offset int64) string {
	label, _, _ := strings.Cut(string(page), " ")
	if !bytes.Equal(page, pageOf(label, offset)) {
		return "damaged"
	}
	return label
}

func (a *Agent) createImages() (err error) {
	for mount := range Count {
		err = errors.Join(err, os.WriteFile(a.path(imageFile(mount)), pagesOf(firstLabel, 0, imageSize), 0o644))
	}
	return err
}

func startImageWriter(w *worker) (step, error) {
	image := &openFile{path: w.path(imageFile(w.mount)), flags: os.O_RDWR}
	write := func(r *record) error {
		r.File = imageFile(w.mount)
		r.Offset = w.random.Int64N(imageBlocks) * imageBlock
		return image.use(func(f *os.File) error {
			if _, err := f.WriteAt(pagesOf(r.token(), r.Offset, imageBlock), r.Offset); err != nil {
				return err
			}
			return f.Sync()
		})
	}
	w.finish = func(r *record) error { return errors.Join(write(r), image.close()) }
	return write, nil
}

// startImageReader returns a step that reads the next image page by page, and records the labels.
func startImageReader(w *worker) (step, error) {
	var images [Count]openFile
	for mount := range images {
		images[mount] = openFile{path: w.path(imageFile(mount)), flags: os.O_RDWR}
	}
	page := make([]byte, imagePage)

	return func(r *record) (err error) {
		r.File = imageFile(r.Step % Count)
		image := &images[r.Step%Count]
		err = image.use(func(f *os.File) error {
			for at := int64(0); at < imageSize; at += imagePage {
				if _, err := f.ReadAt(page, at); err != nil {
					return err
				}
				r.Data += labelOf(page, at) + " "
			}
			return nil
		})
		if w.stopping.Load() { // or the mount could not end
			for i := range images {
				err = errors.Join(err, images[i].close())
			}
		}
		return err
	}, nil
}

// possibleLabels returns those that a read of a page may find: that of the last write that was
// acknowledged before the read began, and those of the later writes that had begun when it ended.
// If mayLag is set, earlier writes count too.
func (t *trial) possibleLabels(read record, offset int64, mayLag bool) map[string]bool {
	labels := map[string]bool{firstLabel: true}
	for _, w := range t.records[overwrites] {
		if w.File != read.File || w.Offset != offset-offset%imageBlock || w.Began > read.Ended {
			continue
		}
		if w.acknowledged() && w.Ended < read.Began && !mayLag {
			clear(labels)
		}
		labels[w.token()] = true
	}
	return labels
}

func judgeImageReaders(t *trial, records []record) {
	direct, err := bypassesPages()
	if err != nil {
		t.broken("the judge knows the kernel", "%v", err)
	}
	for _, r := range records {
		var possible map[string]bool
		for i, label := range strings.Fields(r.Data) {
			at := int64(i) * imagePage
			if at%imageBlock == 0 {
				possible = t.possibleLabels(r, at, !direct)
			}
			if !possible[label] {
				t.broken("readers see what was synced", "%v found %s at %d, not one of %v", r, label, at, possible)
				break
			}
		}
	}
}

func judgeImages(t *trial, records []record) {
	now := Now()
	for file := range acknowledgedByFile(records) {
		content := t.content(file)
		for at := int64(0); at < imageSize; at += imagePage {
			label := labelOf([]byte(part(content, at, imagePage)), at)
			if !t.possibleLabels(record{File: file, Began: now, Ended: now}, at, false)[label] {
				t.broken("acknowledged blocks stay", "%s has %s at %d", file, label, at)
			}
		}
	}
}
