package image

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/testkit/imagetest"
)

// sparse returns the entry of a file that has one hole, and then one block with the text "end".
func sparse(t testing.TB, name string, size int64) []byte {
	block := header(t, &tar.Header{Name: name, Typeflag: tar.TypeGNUSparse, Size: tarBlock, Mode: 0o644, Format: tar.FormatGNU})
	copy(block[386:], fmt.Sprintf("%012o%012o", size-tarBlock, tarBlock)) // the first extent
	copy(block[483:], fmt.Sprintf("%012o", size))

	sum := 0
	copy(block[148:], "        ")
	for _, b := range block {
		sum += int(b)
	}
	copy(block[148:], fmt.Sprintf("%06o\x00", sum))
	return slices.Concat(block, make([]byte, tarBlock-3), []byte("end"))
}

func withLayers(t testing.TB, layers ...[]byte) []byte {
	return imagetest.DockerFiles(t, imagetest.Config{}, layers...).Tar(t)
}

// repeated returns an archive whose only member is a layer that has the data many times.
func repeated(t testing.TB, data []byte, times int) []byte {
	return files{"layer.tar": {Text: strings.Repeat(string(zstandard(t, data)), times)}}.Tar(t)
}

func TestSparseFiles(t *testing.T) {
	newSite(t).expect(t, withLayers(t, sparse(t, "f", 8192)), "f="+strings.Repeat("\x00", 8189)+"end")

	half := sparse(t, "half", MaxBytes/2)
	_, err := Inspect(t.Context(), bytes.NewReader(withLayers(t, half, sparse(t, "rest", MaxBytes/2))))
	must(t, err)
	_, err = Inspect(t.Context(), bytes.NewReader(withLayers(t, half, sparse(t, "rest", MaxBytes/2+1))))
	checkRefusal(t, err, "10 GiB")
}

func TestBombs(t *testing.T) {
	testkit.Slow(t)
	longNames := layerOf(t, strings.Repeat("l->"+strings.Repeat("t", 4000)+", ", 100))
	var deep, wide []string
	for i := range 300 {
		deep = append(deep, fmt.Sprint(i, strings.Repeat("/d", 2000), "/"))
	}
	for i := range 1000 {
		wide = append(wide, fmt.Sprint("l/", i, "="))
	}
	detours := "l->" + strings.Repeat("m/", 39) + ", m->" + strings.Repeat("./", 2000)

	for _, c := range []struct {
		name    string
		archive func() []byte
		want    string
	}{
		{"a large file", func() []byte { return withLayers(t, header(t, &tar.Header{Name: "f", Size: MaxBytes + 1})) }, "10 GiB"},
		{"a sparse file", func() []byte { return withLayers(t, sparse(t, "f", MaxBytes+1)) }, "10 GiB"},
		{"a large member", func() []byte { return header(t, &tar.Header{Name: "f", Size: 1 << 62}) }, "10 GiB"},
		{"a sparse member", func() []byte { return sparse(t, "f", 2*MaxBytes) }, "10 GiB"},
		{"zeros behind the archive", func() []byte {
			return append(zstandard(t, sampleDocker(t).Tar(t)), bytes.Repeat(zstandard(t, make([]byte, 1<<20)), 1<<12)...)
		}, "follow the end"},
		{"long names", func() []byte { return repeated(t, longNames[:len(longNames)-2*tarBlock], 1000) }, "48 MiB in the names"},
		{"a layer that is listed often", func() []byte {
			layer := layerOf(t, strings.Repeat("d/, ", 1000))
			return withLayers(t, slices.Repeat([][]byte{layer}, 501)...)
		}, "500,000"},
		{"implied folders", func() []byte { return archiveOf(t, strings.Join(deep, ", ")) }, "500,000"},
		{"detours", func() []byte { return archiveOf(t, detours, strings.Join(wide, ", ")) }, "in the paths"},
		{"hard links", func() []byte {
			layer := layerOf(t, strings.Repeat("h=>f, ", 1000))
			return withLayers(t, append([][]byte{layerOf(t, "f=")}, slices.Repeat([][]byte{layer}, 61)...)...)
		}, "60,000 hard links"},
		{"a large manifest", func() []byte {
			return files{dockerManifest: {Text: "[" + strings.Repeat(" ", maxDocument) + "]"}}.Tar(t)
		}, "1 MiB in a manifest"},
	} {
		t.Run(c.name, func(t *testing.T) {
			newSite(t).expectRefusal(t, c.archive(), c.want)
		})
	}
}

// TestEndlessHeaders has a stream of headers that describe no entry. It begins near the limit,
// since 12 GiB take too long.
func TestEndlessHeaders(t *testing.T) {
	blocks := header(t, &tar.Header{Name: strings.Repeat("n", 200), Format: tar.FormatPAX})
	s := newScanner(t.Context(), nil)
	s.layerBytes = maxStream - 1<<20
	_, _, err := s.load(bytes.NewReader(repeated(t, blocks[:2*tarBlock], 2000)))
	checkRefusal(t, err, "10 GiB")
}

// crowded returns an archive with that many entries, whose names have about 30 bytes.
func crowded(t testing.TB, entries int) []byte {
	var layers [][]byte
	for first := 0; first < entries; first += 50_000 {
		var layer bytes.Buffer
		w := tar.NewWriter(&layer)
		for i := first; i < min(first+50_000, entries); i++ {
			h := &tar.Header{Name: fmt.Sprintf("folder-of-a-package-%06d/", i/10), Typeflag: tar.TypeDir}
			if i%10 != 0 {
				h = &tar.Header{Name: fmt.Sprintf("%sa-module-of-the-package-%d.js", h.Name, i%10)}
			}
			must(t, w.WriteHeader(h))
		}
		must(t, w.Close())
		layers = append(layers, layer.Bytes())
	}

	archive := files{}
	archive.SetIndex(t, archive.AddImage(t, imagetest.Config{}, zstandard, layers...))
	return archive.Tar(t)
}

func TestMostEntries(t *testing.T) {
	testkit.Slow(t)
	archive := crowded(t, MaxEntries)
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}

	before := heap()
	s := newScanner(t.Context(), nil)
	_, tree, err := s.load(bytes.NewReader(archive))
	must(t, err)
	if used := heap() - before; used > 80<<20 {
		t.Errorf("the most entries take %d MiB", used>>20)
	}
	runtime.KeepAlive([]any{s, tree, archive})

	oneMore := files{"first": {Text: string(layerOf(t, "f="))}}.Tar(t)
	_, err = Inspect(t.Context(), io.MultiReader(bytes.NewReader(oneMore[:len(oneMore)-2*tarBlock]), bytes.NewReader(archive)))
	checkRefusal(t, err, "500,000")
}
