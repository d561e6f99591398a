// Package imagetest builds the archives of small container images for tests, without Docker.
//
//	files := imagetest.Files{"/etc/motd": {Text: "hello\n"}}
//	files.AddPrograms(t, "sh", "cat")
//	archive := imagetest.Docker(t, imagetest.Config{Entrypoint: []string{"cat"}}, files)
package imagetest

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	_ "crypto/sha256" // for package digest
	"encoding/json"
	"maps"
	"path"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	oci "github.com/opencontainers/image-spec/specs-go/v1"
)

// Config is what an image says about how it runs.
type Config struct {
	Architecture         string // this machine's, if empty
	Entrypoint, Cmd, Env []string
	User, WorkingDir     string
	Volumes              []string
}

// A File is a regular file, a symbolic link or a directory.
type File struct {
	Text  string
	Link  string // makes it a symbolic link
	Owner int    // its user and group
	Mode  int64  // as for chmod. If 0: 0o755 for a directory or a text that begins with #!, else 0o644
}

// Files are one layer, by path. A path that ends in a slash is a directory. Parents are implied.
type Files map[string]File

// Date is the date of all files.
var Date = time.Date(2020, 2, 3, 4, 5, 6, 0, time.UTC)

// Tar returns the files as a tar file.
func (files Files) Tar(t testing.TB) []byte {
	t.Helper()
	all := Files{}
	for name, f := range files {
		name = strings.TrimPrefix(name, "/")
		all[name] = f
		for dir := path.Dir(path.Clean(name)); dir != "."; dir = path.Dir(dir) {
			if _, ok := all[dir+"/"]; !ok {
				all[dir+"/"] = File{}
			}
		}
	}

	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		f := all[name]
		h := &tar.Header{Name: name, Linkname: f.Link, Size: int64(len(f.Text)), Mode: 0o644, ModTime: Date, Uid: f.Owner, Gid: f.Owner}
		switch {
		case f.Link != "":
			h.Typeflag = tar.TypeSymlink
		case strings.HasSuffix(name, "/"):
			h.Typeflag, h.Mode = tar.TypeDir, 0o755
		case strings.HasPrefix(f.Text, "#!"):
			h.Mode = 0o755
		}
		h.Mode = cmp.Or(f.Mode, h.Mode)

		check(t, w.WriteHeader(h))
		_, err := w.Write([]byte(f.Text))
		check(t, err)
	}
	check(t, w.Close())
	return out.Bytes()
}

// Docker returns an archive as `docker save` wrote it before version 25. The first layer is the
// lowest.
func Docker(t testing.TB, c Config, layers ...Files) []byte {
	t.Helper()
	return DockerFiles(t, c, tars(t, layers)...).Tar(t)
}

// DockerFiles returns the files of such an archive, for layers that are tar files.
func DockerFiles(t testing.TB, c Config, layers ...[]byte) Files {
	t.Helper()
	archive := Files{}
	names := []string{}
	for _, layer := range layers {
		name := digest.FromBytes(layer).Encoded() + "/layer.tar"
		archive[name] = File{Text: string(layer)}
		names = append(names, name)
	}

	config := c.document(t, layers)
	name := digest.FromString(config).Encoded() + ".json"
	archive[name] = File{Text: config}
	archive["manifest.json"] = File{Text: JSON(t, []any{map[string]any{"Config": name, "Layers": names}})}
	return archive
}

// OCI returns an OCI archive, whose layers are compressed with gzip.
func OCI(t testing.TB, c Config, layers ...Files) []byte {
	t.Helper()
	archive := Files{}
	archive.SetIndex(t, archive.AddImage(t, c, Gzip, tars(t, layers)...))
	return archive.Tar(t)
}

// AddBlob adds a blob to the files of an OCI archive.
func (files Files) AddBlob(mediaType, text string) oci.Descriptor {
	d := digest.FromString(text)
	files["blobs/sha256/"+d.Encoded()] = File{Text: text}
	return oci.Descriptor{MediaType: mediaType, Digest: d, Size: int64(len(text))}
}

// AddImage adds an image to the files of an OCI archive, and returns its manifest. The layers are
// tar files, and are declared as gzip whatever compress does.
func (files Files) AddImage(t testing.TB, c Config, compress func(testing.TB, []byte) []byte, layers ...[]byte) oci.Descriptor {
	t.Helper()
	manifest := oci.Manifest{
		Versioned: specs.Versioned{SchemaVersion: 2},
		Config:    files.AddBlob(oci.MediaTypeImageConfig, c.document(t, layers)),
	}
	for _, layer := range layers {
		manifest.Layers = append(manifest.Layers, files.AddBlob(oci.MediaTypeImageLayerGzip, string(compress(t, layer))))
	}
	return files.AddBlob(oci.MediaTypeImageManifest, JSON(t, manifest))
}

// SetIndex completes the files of an OCI archive.
func (files Files) SetIndex(t testing.TB, manifests ...oci.Descriptor) {
	t.Helper()
	index := oci.Index{Versioned: specs.Versioned{SchemaVersion: 2}, Manifests: manifests}
	files[oci.ImageIndexFile] = File{Text: JSON(t, index)}
	files[oci.ImageLayoutFile] = File{Text: JSON(t, oci.ImageLayout{Version: oci.ImageLayoutVersion})}
}

func (c Config) document(t testing.TB, layers [][]byte) string {
	image := oci.Image{
		Platform: oci.Platform{OS: "linux", Architecture: cmp.Or(c.Architecture, runtime.GOARCH)},
		Config: oci.ImageConfig{
			Entrypoint: c.Entrypoint, Cmd: c.Cmd, Env: c.Env, User: c.User, WorkingDir: c.WorkingDir,
			Volumes: map[string]struct{}{},
		},
		RootFS: oci.RootFS{Type: "layers"},
	}
	for _, dir := range c.Volumes {
		image.Config.Volumes[dir] = struct{}{}
	}
	for _, layer := range layers {
		image.RootFS.DiffIDs = append(image.RootFS.DiffIDs, digest.FromBytes(layer))
	}
	return JSON(t, image)
}

// JSON returns a value's text.
func JSON(t testing.TB, v any) string {
	t.Helper()
	text, err := json.Marshal(v)
	check(t, err)
	return string(text)
}

// Gzip compresses a layer or an archive.
func Gzip(t testing.TB, data []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w, err := gzip.NewWriterLevel(&out, gzip.BestSpeed)
	check(t, err)
	_, err = w.Write(data)
	check(t, err)
	check(t, w.Close())
	return out.Bytes()
}

func tars(t testing.TB, layers []Files) (list [][]byte) {
	for _, layer := range layers {
		list = append(list, layer.Tar(t))
	}
	return list
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
