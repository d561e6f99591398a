package main

import (
	"archive/tar"
	"bufio"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
)

const (
	imagesName = "images"
	withPodman = ".ci/with-podman" // from the root of the checkout
)

var (
	imageCall      = metric{"a trivial call in an image, compared with podman run", milliseconds, goal{ratioAtLeast, 2}}
	imageTranscode = metric{"ffmpeg in an image, compared with a call without one", seconds, goal{ratioAtLeast, 1 / 1.1}}
	imageUnpack    = metric{"install a function with a large image", seconds, goal{}}
	imageMemory    = metric{"memory, at its peak while that image is unpacked", megabytes, goal{atMost, 256 << 20 / 1e6}}
)

// images measures commands in container images, on a node of its own.
func (b *bench) images(ctx context.Context) (err error) {
	n, err := newNode(b.config, filepath.Join(b.dir, imagesName))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, releaseAll([]*node{n})) }()
	if _, err := n.start(ctx); err != nil {
		return err
	}

	if err := b.unpackLarge(ctx, n); err != nil {
		return err
	}
	if b.config.image == "" {
		b.report.notes = append(b.report.notes, "--image names no archive, so no call in an image was measured")
		return nil
	}

	if err := program(ctx, "cp", b.config.image, n.mount+"/tools.tar"); err != nil {
		return err
	}
	return errors.Join(b.trivialCalls(ctx, n), b.transcodeInImage(ctx, n))
}

// wrap installs a function with the folders NAME/in and NAME/out, and waits until it can run.
func (n *node) wrap(ctx context.Context, name string, args ...string) error {
	const steps = `wakefs=$1 name=$2; export WAKEFS_DATA=$3; shift 3
		"$wakefs" function new $name --in /$name/in --out /$name/out --concurrency 1 "$@"
		"$wakefs" function install ./$name --allow --yes`
	if err := makeInAndOut(filepath.Join(n.mount, name)); err != nil {
		return err
	}
	_, err := bash(ctx, filepath.Dir(n.mount), steps, append([]string{n.binary, name, n.data}, args...)...)
	return err
}

// handle copies a file to a function that many times. It returns the seconds from the first copy
// to the end of the last call.
func (n *node) handle(ctx context.Context, name, file string, times int) (float64, error) {
	all, err := n.list(ctx)
	if err != nil {
		return 0, err
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return 0, err
	}

	return timed(func() error {
		for range times {
			if err := os.WriteFile(filepath.Join(n.mount, name, "in", unique("file")), data, 0o644); err != nil {
				return err
			}
		}

		before := all[name]
		now, err := n.until(ctx, name, 5*listPoll, 10*time.Minute, func(f admin.Function) bool {
			return int(f.Done-before.Done) >= times || f.Dead > before.Dead
		})
		if err == nil && now.Dead > before.Dead {
			err = fmt.Errorf("the function %s has failed: %+v", name, now)
		}
		return err
	})
}

// podmanLoop prints the nanoseconds of some runs. The first has set up the user's namespace.
const podmanLoop = `image=$(podman load --quiet --input "$1" | sed -n '$s/^Loaded image[^:]*: //p')
	mkdir -p in out
	run() { podman run --rm --pull=never --network none -v "$PWD/in:/in" -v "$PWD/out:/out" --entrypoint true "$image"; }
	run
	began=$(date +%s%N)
	for _ in $(seq "$2"); do run; done
	echo $(($(date +%s%N) - began))`

// trivialCalls runs true, one call after another on both sides.
func (b *bench) trivialCalls(ctx context.Context, n *node) error {
	const name, calls = "trivial", 20
	if err := n.wrap(ctx, name, "--image", n.mount+"/tools.tar", "--entrypoint", "true"); err != nil {
		return err
	}
	if _, err := n.handle(ctx, name, os.DevNull, 1); err != nil {
		return err
	}

	for range b.config.rounds {
		took, err := n.handle(ctx, name, os.DevNull, calls)
		if err != nil {
			return err
		}
		b.put(sample{imageCall, took * 1000 / calls})

		out, err := bash(ctx, ".", `"$@"`, withPodman, filepath.Join(b.dir, "podman"),
			"bash", "-ec", podmanLoop, "bash", b.config.image, strconv.Itoa(calls))
		if err != nil {
			return err
		}
		nanoseconds, err := strconv.ParseFloat(strings.TrimSpace(out), 64)
		if err != nil {
			return err
		}
		b.report.add(false, []sample{{imageCall, nanoseconds / 1e6 / calls}})
	}
	return nil
}

// transcodeInImage compares the image's ffmpeg with the machine's, each in a function.
func (b *bench) transcodeInImage(ctx context.Context, n *node) error {
	video := filepath.Join(filepath.Dir(n.mount), "in.mov")
	if err := makeVideo(ctx, video, b.sizes.video); err != nil {
		return err
	}

	line := strings.Fields("-- ffmpeg -v error -y -i {file} -c:v libx264 -preset veryfast -movflags +faststart {out}/out.mp4")
	if err := n.wrap(ctx, "contained", append([]string{"--image", n.mount + "/tools.tar", "--entrypoint", ""}, line...)...); err != nil {
		return err
	}
	if err := n.wrap(ctx, "installed", line...); err != nil {
		return err
	}

	// The round before the first reads both programs into the page cache.
	for round := -1; round < b.config.rounds; round++ {
		contained, err := n.handle(ctx, "contained", video, 1)
		if err != nil {
			return err
		}
		installed, err := n.handle(ctx, "installed", video, 1)
		if err != nil {
			return err
		}

		if round >= 0 {
			b.put(sample{imageTranscode, contained})
			b.report.add(false, []sample{{imageTranscode, installed}})
		}
	}
	return nil
}

// unpackLarge restarts the node after it has stored the archive, so that the kernel's record of its
// peak memory is that of unpacking.
func (b *bench) unpackLarge(ctx context.Context, n *node) error {
	if err := writeImage(ctx, n.mount+"/large.tar", 2*b.sizes.stream); err != nil {
		return err
	}
	if _, err := n.restart(ctx); err != nil {
		return err
	}

	took, err := timed(func() error { return n.wrap(ctx, "large", "--image", n.mount+"/large.tar", "--", "/tool") })
	if err != nil {
		return err
	}
	peak, err := procField(fmt.Sprintf("/proc/%d/status", n.pid()), "VmHWM:")
	if err != nil {
		return err
	}
	b.put(sample{imageUnpack, took}, sample{imageMemory, float64(peak) / 1e6})
	return nil
}

// writeImage writes a Docker archive, whose one layer has about that many bytes in files of 40 KiB.
func writeImage(ctx context.Context, path string, size int64) (err error) {
	const fileSize, block = 40 << 10, 512
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()

	add := func(w *tar.Writer, name string, data []byte) error {
		if err := w.WriteHeader(&tar.Header{Name: name, Size: int64(len(data)), Mode: 0o755}); err != nil {
			return err
		}
		_, err := w.Write(data)
		return err
	}

	buffer := bufio.NewWriterSize(f, 1<<20)
	archive, files := tar.NewWriter(buffer), size/fileSize
	if err := archive.WriteHeader(&tar.Header{Name: "layer.tar", Size: files*(block+fileSize) + 2*block}); err != nil {
		return err
	}
	sum := sha256.New()
	layer, content := tar.NewWriter(io.MultiWriter(archive, sum)), noise(1, fileSize)
	for i := range files {
		stamp(content, i)
		if err := errors.Join(ctx.Err(), add(layer, fmt.Sprintf("lib/%d/%d", i/20, i), content)); err != nil {
			return err
		}
	}
	if err := layer.Close(); err != nil {
		return err
	}

	config := fmt.Appendf(nil, `{"architecture":%q,"os":"linux","rootfs":{"type":"layers","diff_ids":["sha256:%x"]}}`,
		runtime.GOARCH, sum.Sum(nil))
	return errors.Join(add(archive, "config.json", config),
		add(archive, "manifest.json", []byte(`[{"Config":"config.json","Layers":["layer.tar"]}]`)),
		archive.Close(), buffer.Flush())
}
