package trial

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/command/image"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// openImage returns a cache with the image of a function, or nil if that has none. The user's cache
// folder keeps the image of the last trial, and trials take turns with it until release is called.
func (o *Options) openImage(ctx context.Context, spec *script.Spec) (cache *worker.ImageCache, release func(), err error) {
	if spec.Image == nil {
		return nil, func() {}, nil
	}
	if o.Mount == nil || o.Mount.Locate(spec.Image.Path) == "" {
		return nil, nil, fmt.Errorf("the function's image is %q in wakefs, and no mount of this machine has that; "+
			"mount wakefs, or put the archive back", spec.Image.Path)
	}

	lock, err := lockImageCache()
	if err != nil {
		return nil, nil, fmt.Errorf("cannot use a folder for the image: %w; set XDG_CACHE_HOME to one", err)
	}
	cache = worker.NewImageCache(lock.Name())
	if err := o.addImage(ctx, cache, spec.Image); err != nil {
		return nil, nil, errors.Join(err, lock.Close())
	}
	return cache, func() { lock.Close() }, nil
}

func lockImageCache() (*os.File, error) {
	dir, err := os.UserCacheDir()
	if err != nil {
		return nil, err
	}
	dir = filepath.Join(dir, "wakefs", "images")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}

	lock, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

func (o *Options) addImage(ctx context.Context, cache *worker.ImageCache, pinned *script.Image) error {
	archive, err := os.Open(o.Mount.Locate(pinned.Path))
	if err != nil {
		return err
	}
	defer archive.Close()
	info, err := archive.Stat()
	if err != nil {
		return err
	}

	key := image.Key{Digest: pinned.Digest} // a trial runs as root
	stamp := fmt.Sprint(archive.Name(), " ", info.Size(), " ", info.ModTime().UnixNano())
	if err := cache.Open(); err != nil {
		return err
	}
	if err := cache.Retain([]image.Key{key}); err != nil || cache.Has(key, stamp) {
		return err
	}

	if o.Log != nil {
		fmt.Fprintf(o.Log, "unpacking %q\n", pinned.Path)
	}
	switch err := cache.Add(ctx, key, stamp, archive); {
	case errors.Is(err, image.ErrOtherDigest):
		return fmt.Errorf("%q has changed since the function was written; repeat `wakefs function new`", pinned.Path)
	case err != nil:
		return fmt.Errorf("cannot unpack %q: %w", pinned.Path, err)
	}
	return nil
}

// putVolumes copies the further folders of a function with an image from the mount. They are its
// volumes, which may have the very script that it runs.
func (o *Options) putVolumes(ctx context.Context, s *scratch, spec *script.Spec) error {
	if spec.Image == nil {
		return nil
	}

	for _, volume := range slices.Concat(spec.Read, spec.Write) {
		local := o.Mount.Locate(volume)
		if local == "" || slices.ContainsFunc(spec.Params, func(p funcapi.Param) bool { return p.Value == volume }) {
			continue
		}

		files, isFolder, err := samplesAt(local)
		if errors.As(err, new(*OptionError)) {
			return fmt.Errorf("the volume %q has more than the %d MiB that a test holds in memory; "+
				"install the function with a folder of its own as --in, and try it there", volume, maxSamples>>20)
		}
		if err == nil && isFolder {
			_, err = s.files.MkdirAll(ctx, &s.me, volume, 0o755)
		}
		for i := 0; i < len(files) && err == nil; i++ {
			err = s.putWithMode(ctx, path.Join(volume, files[i].name), files[i])
		}
		if err != nil {
			return fmt.Errorf("copy the volume %q for the test: %w", volume, err)
		}
	}
	return nil
}

func (s *scratch) putWithMode(ctx context.Context, at string, f sample) error {
	data, err := os.ReadFile(f.local)
	if err != nil {
		return err
	}
	if _, err := s.files.MkdirAll(ctx, &s.me, path.Dir(at), 0o755); err != nil {
		return err
	}
	return s.files.WriteFile(ctx, &s.me, at, data, uint32(f.info.Mode().Perm()))
}
