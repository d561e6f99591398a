package image

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"github.com/klauspost/compress/zstd"
	oci "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/testkit/imagetest"
)

type files = imagetest.Files

func plain(_ testing.TB, data []byte) []byte { return data }

func zstandard(t testing.TB, data []byte) []byte {
	w, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest))
	must(t, err)
	return w.EncodeAll(data, nil)
}

// parallelZstd has several frames, and begins with one that decoders skip, as pzstd does.
func parallelZstd(t testing.TB, data []byte) []byte {
	return slices.Concat([]byte("\x50\x2a\x4d\x18\x01\x00\x00\x00x"), zstandard(t, data[:700]), zstandard(t, data[700:]))
}

var compressions = map[string]func(testing.TB, []byte) []byte{
	"plain": plain, "gzip": imagetest.Gzip, "zstd": zstandard, "pzstd": parallelZstd,
}

// The sample is an image of two layers, whose order matters.
const sampleTree = "a=upper, b=lower"

var sampleConfig = imagetest.Config{
	Architecture: runtime.GOARCH, Entrypoint: []string{"sh", "-c"}, Cmd: []string{"ls"},
	Env: []string{"A=b"}, User: "app:staff", WorkingDir: "/data", Volumes: []string{"/a", "/b"},
}

func sampleLayers(t testing.TB) [][]byte {
	return [][]byte{layerOf(t, "a=lower, b=lower, c=lower"), layerOf(t, "a=upper, .wh.c=")}
}

func sampleDocker(t testing.TB) files {
	return imagetest.DockerFiles(t, sampleConfig, sampleLayers(t)...)
}

func sampleOCI(t testing.TB, compress func(testing.TB, []byte) []byte) files {
	archive := files{}
	archive.SetIndex(t, archive.AddImage(t, sampleConfig, compress, sampleLayers(t)...))
	return archive
}

func expectSample(t *testing.T, archive []byte) {
	t.Helper()
	info := newSite(t).expect(t, archive, sampleTree)
	if want := fmt.Sprintf("%x", sha256.Sum256(archive)); info.Digest != want {
		t.Errorf("the digest is %s, want %s", info.Digest, want)
	}
	if !reflect.DeepEqual(info.Config, Config(sampleConfig)) {
		t.Errorf("the configuration is %+v", info.Config)
	}
}

func TestEmptyEntrypointAndRelativeVolume(t *testing.T) {
	archive := imagetest.Docker(t, imagetest.Config{Entrypoint: []string{""}, Volumes: []string{"cache/"}})
	info, err := Inspect(t.Context(), bytes.NewReader(archive))
	if err != nil || info.Config.Entrypoint != nil || !slices.Equal(info.Config.Volumes, []string{"/cache"}) {
		t.Errorf("%+v, %v", info.Config, err)
	}
}

func TestCompression(t *testing.T) {
	for name, compress := range compressions {
		t.Run(name, func(t *testing.T) {
			expectSample(t, compress(t, sampleDocker(t).Tar(t)))
			expectSample(t, sampleOCI(t, compress).Tar(t))
			expectSample(t, compress(t, append(sampleOCI(t, compress).Tar(t), make([]byte, 2<<20)...)))
		})
	}

	t.Run("bzip2", func(t *testing.T) {
		archive, err := os.ReadFile("testdata/image.tar.bz2")
		must(t, err)
		newSite(t).expect(t, archive, "a=1")
	})
}

// addForeign adds an image that is not the sample.
func addForeign(t testing.TB, archive files, architecture string) oci.Descriptor {
	return archive.AddImage(t, imagetest.Config{Architecture: architecture}, plain, layerOf(t, "foreign="+architecture))
}

func addIndex(t testing.TB, archive files, manifests ...oci.Descriptor) oci.Descriptor {
	return archive.AddBlob(oci.MediaTypeImageIndex, imagetest.JSON(t, oci.Index{Manifests: manifests}))
}

// addEmpty adds an image without layers.
func addEmpty(t testing.TB, archive files, platform oci.Platform) oci.Descriptor {
	config := archive.AddBlob(oci.MediaTypeImageConfig, imagetest.JSON(t, platform))
	return archive.AddBlob(oci.MediaTypeImageManifest, imagetest.JSON(t, oci.Manifest{Config: config}))
}

func addAttestation(t testing.TB, archive files, configType, config string) oci.Descriptor {
	return archive.AddBlob(oci.MediaTypeImageManifest, imagetest.JSON(t, oci.Manifest{
		Config: archive.AddBlob(configType, config),
		Layers: []oci.Descriptor{archive.AddBlob("application/vnd.in-toto+json", `{"a":"`+strings.Repeat("x", 2<<20)+`"}`)},
	}))
}

func TestIndexes(t *testing.T) {
	absent := files{}.AddBlob(oci.MediaTypeImageManifest, "{}")
	for name, list := range map[string]func(archive files, sample oci.Descriptor) []oci.Descriptor{
		"two tags": func(_ files, sample oci.Descriptor) []oci.Descriptor { return []oci.Descriptor{sample, sample} },
		"nested": func(archive files, sample oci.Descriptor) []oci.Descriptor {
			return []oci.Descriptor{addIndex(t, archive, addIndex(t, archive, sample))}
		},
		"attestations": func(archive files, sample oci.Descriptor) []oci.Descriptor {
			return []oci.Descriptor{addIndex(t, archive, sample,
				addAttestation(t, archive, oci.MediaTypeImageConfig, `{"architecture":"unknown","os":"unknown"}`),
				addAttestation(t, archive, oci.MediaTypeEmptyJSON, "{}"))}
		},
		"several platforms": func(archive files, sample oci.Descriptor) []oci.Descriptor {
			return []oci.Descriptor{addIndex(t, archive, addForeign(t, archive, "s390x"), sample,
				addEmpty(t, archive, oci.Platform{OS: "windows", Architecture: runtime.GOARCH}),
				addEmpty(t, archive, oci.Platform{OS: "linux", Architecture: runtime.GOARCH, Variant: "v9"}))}
		},
		"another platform is damaged": func(archive files, sample oci.Descriptor) []oci.Descriptor {
			damaged := addForeign(t, archive, "s390x")
			archive[blobName(damaged.Digest)] = imagetest.File{Text: "{}"}
			return []oci.Descriptor{damaged, sample}
		},
		"platforms that were not pulled": func(archive files, sample oci.Descriptor) []oci.Descriptor {
			return []oci.Descriptor{addIndex(t, archive, absent, sample)}
		},
		"Docker 25, with both lists": func(archive files, sample oci.Descriptor) []oci.Descriptor {
			maps.Copy(archive, sampleDocker(t))
			return []oci.Descriptor{sample}
		},
		"Docker 25, without a tag": func(archive files, _ oci.Descriptor) []oci.Descriptor {
			maps.Copy(archive, sampleDocker(t))
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			archive := files{}
			archive.SetIndex(t, list(archive, archive.AddImage(t, sampleConfig, plain, sampleLayers(t)...))...)
			expectSample(t, archive.Tar(t))
		})
	}

	t.Run("only another architecture", func(t *testing.T) {
		archive := files{}
		archive.SetIndex(t, addIndex(t, archive, absent, addForeign(t, archive, "s390x")))
		if info := newSite(t).expect(t, archive.Tar(t), "foreign=s390x"); info.Config.Architecture != "s390x" {
			t.Errorf("the architecture is %q", info.Config.Architecture)
		}
	})
}

func TestLinkedLayers(t *testing.T) {
	archive := sampleDocker(t)
	for _, name := range slices.Collect(maps.Keys(archive)) {
		if path.Base(name) == "layer.tar" {
			real := path.Dir(name) + ".tar"
			archive[real], archive[name] = archive[name], imagetest.File{Link: "../" + real}
		}
	}
	expectSample(t, archive.Tar(t))
}

func TestProgramsOfTheMachine(t *testing.T) {
	testkit.NeedRoot(t)
	layer := files{"/etc/motd": {Text: "hello\n"}}
	layer.AddPrograms(t, "cat")
	s := newSite(t)
	_, err := s.unpack(t, imagetest.OCI(t, imagetest.Config{}, layer))
	must(t, err)

	cat := exec.Command("/bin/cat", "/etc/motd")
	cat.SysProcAttr = &syscall.SysProcAttr{Chroot: s.dir + "/root"}
	if out, err := cat.CombinedOutput(); string(out) != "hello\n" {
		t.Errorf("cat in the image: %q, %v", out, err)
	}
}

func TestRefusals(t *testing.T) {
	// changed returns the sample, with a change of each member that has the text.
	changed := func(archive files, text string, change func(imagetest.File) imagetest.File) []byte {
		for name, f := range archive {
			if strings.Contains(f.Text, text) {
				archive[name] = change(f)
			}
		}
		return archive.Tar(t)
	}
	replaced := func(archive files, from, to string) []byte {
		return changed(archive, from, func(f imagetest.File) imagetest.File {
			return imagetest.File{Text: strings.ReplaceAll(f.Text, from, to)}
		})
	}
	linked := func(target string) []byte {
		return changed(sampleDocker(t), "upper", func(imagetest.File) imagetest.File { return imagetest.File{Link: target} })
	}
	indexOf := func(add func(archive files) []oci.Descriptor) []byte {
		archive := files{}
		archive.SetIndex(t, add(archive)...)
		return archive.Tar(t)
	}

	first, second := sampleDocker(t), imagetest.DockerFiles(t, imagetest.Config{}, layerOf(t, "x=1"))
	both := strings.Replace(first[dockerManifest].Text+second[dockerManifest].Text, "][", ",", 1)
	maps.Copy(first, second)
	first[dockerManifest] = imagetest.File{Text: both}

	badChecksum := imagetest.Gzip(t, sampleDocker(t).Tar(t))
	badChecksum[len(badChecksum)-5]++
	const wideZstd, xz = "\x28\xb5\x2f\xfd\x00\x88\x01\x00\x00", "\xfd7zXZ\x00\x00\x04"

	for _, c := range []struct {
		name    string
		archive []byte
		want    string
	}{
		{"an empty file", nil, "not a tar archive; write the image with `docker save"},
		{"a Dockerfile", []byte("FROM debian\n"), "not a tar archive"},
		{"a long text", bytes.Repeat([]byte("text\n"), 1000), "not a tar archive"},
		{"a compressed text", imagetest.Gzip(t, []byte("FROM debian\n")), "not a tar archive"},
		{"another tar file", layerOf(t, "notes/a.md=1"), "neither manifest.json nor index.json"},
		{"an export", layerOf(t, ".dockerenv=, bin/, bin/sh=1"), "as from `docker export`"},
		{"a large export", layerOf(t, "etc/"+strings.Repeat(", etc/f=", maxMembers)), "as from `docker export`"},
		{"xz", []byte(xz), "decompress it with `xz -d`"},
		{"a layer in xz", sampleOCI(t, func(testing.TB, []byte) []byte { return []byte(xz) }).Tar(t), "xz"},
		{"zstd --long", []byte(wideZstd), "without --long"},

		{"several images of Docker", first.Tar(t), "several images; save only one"},
		{"several images of OCI", indexOf(func(a files) []oci.Descriptor {
			return []oci.Descriptor{addForeign(t, a, runtime.GOARCH), a.AddImage(t, sampleConfig, plain)}
		}), "several images; save only one"},
		{"only another architecture is whole", indexOf(func(a files) []oci.Descriptor {
			native := addForeign(t, a, runtime.GOARCH)
			a[blobName(native.Digest)] = imagetest.File{Text: "{}"}
			return []oci.Descriptor{native, addForeign(t, a, "s390x")}
		}), "does not match"},
		{"several other architectures", indexOf(func(a files) []oci.Descriptor {
			return []oci.Descriptor{addForeign(t, a, "s390x"), addForeign(t, a, "mips")}
		}), "none for linux/" + runtime.GOARCH},
		{"Windows", indexOf(func(a files) []oci.Descriptor {
			return []oci.Descriptor{addEmpty(t, a, oci.Platform{OS: "windows", Architecture: runtime.GOARCH})}
		}), "no image for Linux"},
		{"indexes that multiply", indexOf(func(a files) []oci.Descriptor {
			index := addIndex(t, a)
			for range 60 {
				index = addIndex(t, a, index, index)
			}
			return []oci.Descriptor{index}
		}), "several images"},

		{"a changed layer of Docker", replaced(sampleDocker(t), "upper", "UPPER"), "does not match"},
		{"a changed layer of OCI", replaced(sampleOCI(t, plain), "upper", "UPPER"), "does not match"},
		{"a changed header", replaced(sampleDocker(t), ".wh.c", ".wh.b"), "invalid tar header"},
		{"a changed configuration of Docker", replaced(sampleDocker(t), "staff", "wheel"), "does not match"},
		{"a changed configuration of OCI", replaced(sampleOCI(t, plain), "staff", "wheel"), "does not match"},
		{"a broken manifest", replaced(sampleDocker(t), `"Layers":`, `"Layers"`), `"manifest.json" is unreadable`},
		{"a layer too many", replaced(sampleDocker(t), `"Layers":[`, `"Layers":["x",`), "lists 3 layers"},
		{"a missing layer", linked("absent"), "it lacks"},
		{"a layer outside", linked("../../../../etc/passwd"), "it lacks"},
		{"a layer that links to itself", linked("layer.tar"), "in a circle"},
		{"a wrong checksum", badChecksum, "checksum"},
	} {
		t.Run(c.name, func(t *testing.T) { newSite(t).expectRefusal(t, c.archive, c.want) })
	}
}

func TestTruncated(t *testing.T) {
	for name, archive := range map[string][]byte{
		"plain":       sampleDocker(t).Tar(t),
		"gzip layers": sampleOCI(t, imagetest.Gzip).Tar(t),
		"gzip":        imagetest.Gzip(t, sampleDocker(t).Tar(t)),
		"zstd":        zstandard(t, sampleDocker(t).Tar(t)),
	} {
		t.Run(name, func(t *testing.T) {
			lengths := []int{len(archive) - 1}
			for length := tarBlock; length < len(archive); length += tarBlock / 4 {
				lengths = append(lengths, length)
			}
			for _, length := range lengths {
				_, err := Inspect(t.Context(), bytes.NewReader(archive[:length]))
				checkRefusal(t, err, "truncated")
			}
		})
	}
}

// TestOtherErrors checks that the archive is not blamed for its reader, the disk or the caller.
func TestOtherErrors(t *testing.T) {
	check := func(t *testing.T, err, want error) {
		t.Helper()
		if !errors.Is(err, want) || errors.Is(err, ErrInvalid) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	archive := sampleOCI(t, imagetest.Gzip).Tar(t)

	t.Run("reader", func(t *testing.T) {
		for _, archive := range [][]byte{archive, zstandard(t, archive)} {
			for length := len(archive); length >= 0; length -= 200 {
				r := io.MultiReader(bytes.NewReader(archive[:length]), iotest.ErrReader(io.ErrUnexpectedEOF))
				_, err := Inspect(t.Context(), r)
				check(t, err, io.ErrUnexpectedEOF)
			}
		}
	})

	t.Run("context", func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		_, err := Unpack(ctx, bytes.NewReader(archive), t.TempDir(), Options{Owner: -1, Reserve: func(int64) error {
			cancel()
			return nil
		}})
		check(t, err, context.Canceled)
	})

	t.Run("reserve", func(t *testing.T) {
		for allowed := 0; ; allowed++ {
			calls := 0
			_, err := Unpack(t.Context(), bytes.NewReader(archive), t.TempDir(), Options{Owner: -1, Reserve: func(int64) error {
				calls++
				if calls == allowed+1 {
					return syscall.EDQUOT
				}
				return nil
			}})
			if calls <= allowed {
				must(t, err)
				return
			}
			check(t, err, syscall.EDQUOT)
		}
	})

	t.Run("full disk", func(t *testing.T) {
		testkit.NeedRoot(t)
		dir := t.TempDir()
		must(t, syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=64k"))
		defer func() { must(t, syscall.Unmount(dir, 0)) }()

		large := archiveOf(t, "f="+strings.Repeat("x", 1<<20))
		_, err := Unpack(t.Context(), bytes.NewReader(large), dir, Options{Owner: -1})
		check(t, err, syscall.ENOSPC)
	})
}

// du returns the bytes that the kernel counts for a tree.
func du(t *testing.T, dir string) (total int64) {
	seen := map[uint64]bool{}
	must(t, filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		must(t, err)
		if st := info.Sys().(*syscall.Stat_t); !seen[st.Ino] {
			seen[st.Ino] = true
			total += st.Blocks * 512
		}
		return nil
	}))
	return total
}

func TestReserveComesFirst(t *testing.T) {
	entries := "large=" + strings.Repeat("x", 1<<20) + ", again=>large, gone=1, l->" + strings.Repeat("t", 200)
	for i := range 40 {
		entries += fmt.Sprintf(", d/%0200d=1, e/%d/", i, i)
	}

	dir := t.TempDir()
	empty, reserved := du(t, dir), int64(0)
	reserve := func(bytes int64) error {
		if used := du(t, dir) - empty; used > reserved {
			t.Errorf("the disk has %d bytes, and %d were reserved", used, reserved)
		}
		reserved += bytes
		return nil
	}
	info, err := Unpack(t.Context(), bytes.NewReader(archiveOf(t, entries, ".wh.gone=")), dir, Options{Owner: -1, Reserve: reserve})
	must(t, err)
	must(t, reserve(0))

	if used := du(t, dir+"/root"); info.Bytes < used || info.Bytes > used*5/4 || info.Bytes > reserved {
		t.Errorf("Bytes is %d; the tree takes %d, and %d were reserved", info.Bytes, used, reserved)
	}
}

func FuzzArchive(f *testing.F) {
	for _, compress := range compressions {
		f.Add(compress(f, sampleDocker(f).Tar(f)))
		f.Add(sampleOCI(f, compress).Tar(f))
	}
	f.Fuzz(func(t *testing.T, archive []byte) { newSite(t).expectTreeOrRefusal(t, archive) })
}

// header returns the blocks that begin an entry.
func header(t testing.TB, h *tar.Header) []byte {
	var out bytes.Buffer
	must(t, tar.NewWriter(&out).WriteHeader(h))
	return out.Bytes()
}
