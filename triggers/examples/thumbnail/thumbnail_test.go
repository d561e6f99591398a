package thumbnail

import (
	"bytes"
	"errors"
	"image"
	"image/color"
	"image/gif"
	"image/jpeg"
	"image/png"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func picture(w, h int) image.Image {
	m := image.NewRGBA(image.Rect(0, 0, w, h))
	for x := range w {
		for y := range h {
			m.Set(x, y, color.RGBA{uint8(x), uint8(y), 100, 255})
		}
	}
	return m
}

func TestHandle(t *testing.T) {
	var j, p, g bytes.Buffer
	if err := jpeg.Encode(&j, picture(800, 400), nil); err != nil {
		t.Fatal(err)
	}
	if err := png.Encode(&p, picture(300, 600)); err != nil {
		t.Fatal(err)
	}
	if err := gif.Encode(&g, picture(20, 10), nil); err != nil {
		t.Fatal(err)
	}
	w := waketest.New(t, map[string]string{
		"/photos/2026/a.jpg": j.String(), "/photos/b.png": p.String(), "/photos/-ä\n \xff.GIF": g.String(),
	})
	for _, tt := range []struct {
		path, thumb, format string
		w, h                int
	}{
		{"/photos/2026/a.jpg", "/photos/2026/thumbs/a.jpg", "jpeg", 256, 128},
		{"/photos/b.png", "/photos/thumbs/b.png", "png", 128, 256},
		{"/photos/-ä\n \xff.GIF", "/photos/thumbs/-ä\n \xff.GIF.png", "png", 20, 10},
	} {
		if err := Handle(w.Context, w.Arrive(tt.path)); err != nil {
			t.Fatal(err)
		}
		cfg, format, err := image.DecodeConfig(strings.NewReader(w.Read(tt.thumb)))
		if err != nil || format != tt.format || cfg.Width != tt.w || cfg.Height != tt.h {
			t.Errorf("%s: %s of %d × %d, %v", tt.thumb, format, cfg.Width, cfg.Height, err)
		}
	}
}

// TestNoThumbnail handles photos for which no thumbnail can be made.
func TestNoThumbnail(t *testing.T) {
	var good bytes.Buffer
	if err := png.Encode(&good, picture(10, 10)); err != nil {
		t.Fatal(err)
	}
	// A PNG that claims 60000 × 60000 pixels.
	const bomb = "\x89PNG\r\n\x1a\n\x00\x00\x00\rIHDR\x00\x00\xea\x60\x00\x00\xea\x60\x08\x06\x00\x00\x00\x80\xd2\x75\x42"
	for content, why := range map[string]string{
		"": "not a JPEG", "not a picture": "not a JPEG", bomb: "too many pixels", "\xff\xd8\xff\xe0 cut off": "EOF",
		"\x00\x00\x00\x24ftypheic": "HEIC is not supported", "\x00\x00\x00\x18ftypcrx ": "not a JPEG",
	} {
		w := waketest.New(t, map[string]string{"/photos/x.png": content, "/photos/thumbs/x.png": "of another photo"})
		handle := func(e wake.Event) {
			t.Helper()
			if err := Handle(w.Context, e); err != nil {
				t.Errorf("%q: %v", content, err)
			}
		}
		if err := w.Chmod("/photos/x.png", 0o600); err != nil {
			t.Fatal(err)
		}
		handle(w.Arrive("/photos/x.png"))
		info, err := w.Stat("/photos/thumbs/x.png.txt")
		if err != nil || info.Mode() != 0o600 || !strings.Contains(w.Read("/photos/thumbs/x.png.txt"), why) ||
			w.Exists("/photos/thumbs/x.png") {
			t.Errorf("%q: %v, %q, %v", content, info, w.Files(), err)
		}
		w.Write("/photos/x.png", good.String())
		handle(w.Arrive("/photos/x.png"))
		if w.Exists("/photos/thumbs/x.png.txt") || !w.Exists("/photos/thumbs/x.png") {
			t.Errorf("%q was replaced: %q", content, w.Files())
		}
	}
}

// TestMovedAndRemovedPhotos checks that thumbnails are removed with their photos.
func TestMovedAndRemovedPhotos(t *testing.T) {
	var photo bytes.Buffer
	if err := png.Encode(&photo, picture(10, 10)); err != nil {
		t.Fatal(err)
	}
	w := waketest.New(t, map[string]string{
		"/photos/a.png": photo.String(), "/photos/b.heic": "", "/home/c.png": photo.String(), "/home/thumbs/c.png": "mine",
	})
	left := func(want string, events ...wake.Event) {
		t.Helper()
		for _, e := range events {
			if err := Handle(w.Context, e); err != nil {
				t.Fatal(err)
			}
		}
		got, err := w.Glob("/**/thumbs/*")
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("left %q, %v", got, err)
		}
	}
	move := func(from, to string) (renamed, arrived wake.Event) {
		t.Helper()
		if err := w.Rename(from, to); err != nil {
			t.Fatal(err)
		}
		renamed, arrived = w.Event(wake.Rename, to), w.Arrive(to)
		renamed.OldPath, arrived.OldPath = from, from
		return renamed, arrived
	}
	left("/home/thumbs/c.png /photos/thumbs/a.png /photos/thumbs/b.heic.txt",
		w.Arrive("/photos/a.png"), w.Arrive("/photos/b.heic"))
	renamed, arrived := move("/photos/a.png", "/photos/2026/a.png")
	left("/home/thumbs/c.png /photos/2026/thumbs/a.png /photos/thumbs/b.heic.txt", arrived, renamed)
	renamed, arrived = move("/home/c.png", "/photos/c.png")
	left("/home/thumbs/c.png /photos/2026/thumbs/a.png /photos/thumbs/b.heic.txt /photos/thumbs/c.png", renamed, arrived)
	for _, name := range []string{"/photos/b.heic", "/photos/c.png", "/photos/2026/a.png"} {
		if err := w.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	left("/home/thumbs/c.png", w.Event(wake.Remove, "/photos/b.heic"), w.Event(wake.Remove, "/photos/c.png"),
		w.Event(wake.Remove, "/photos/2026/a.png"))
}

// TestRemovalAndThenMove moves a folder before the removal of its photo is handled.
func TestRemovalAndThenMove(t *testing.T) {
	w := waketest.New(t, map[string]string{"/photos/a/gone.heic": "", "/photos/a/kept.heic": "", "/photos/a/thumbs/mine.png": ""})
	err := errors.Join(Handle(w.Context, w.Arrive("/photos/a/gone.heic")), Handle(w.Context, w.Arrive("/photos/a/kept.heic")),
		w.Remove("/photos/a/gone.heic"), w.Rename("/photos/a", "/photos/b"))
	for _, name := range []string{"gone.heic.txt", "kept.heic.txt", "mine.png"} {
		e := w.Event(wake.Rename, "/photos/b/thumbs/"+name)
		e.OldPath = "/photos/a/thumbs/" + name
		err = errors.Join(err, Handle(w.Context, e))
	}

	left, _ := w.Glob("/photos/b/thumbs/*")
	if err != nil || strings.Join(left, " ") != "/photos/b/thumbs/kept.heic.txt /photos/b/thumbs/mine.png" {
		t.Errorf("left %q, %v", left, err)
	}
}
