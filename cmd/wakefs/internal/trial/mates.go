package trial

import (
	"context"
	"errors"
	iofs "io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
)

// putMates copies what //wake:needs names for a sample, which is at the path at, from beside the
// sample on the host.
func (s *scratch) putMates(ctx context.Context, spec *script.Spec, at string, f sample) error {
	// The sample may have another name on the host, and its mates then have too.
	dir := path.Dir(at)
	mates := spec.NeedsOf(at)
	onHost := spec.NeedsOf(path.Join(dir, filepath.Base(f.local)))
	if len(onHost) == 0 {
		onHost = mates
	}

	setting := "//wake:needs"
	if spec.FromCommand {
		setting = "--needs"
	}

	for i, mate := range mates {
		local := filepath.Join(filepath.Dir(f.local), strings.TrimPrefix(onHost[i], dir))
		if _, err := os.Stat(local); errors.Is(err, iofs.ErrNotExist) {
			return badOption("%q is missing, and %s would wait for it before it handles %q (%s %s); put it there",
				local, spec.Name, f.local, setting, script.QuotePath(spec.Needs[i]))
		}
		if err := s.putMissing(ctx, mate, local, f); err != nil {
			return err
		}
	}
	return nil
}

// putMissing copies a file or a folder of the host, except the sample and what is there already.
func (s *scratch) putMissing(ctx context.Context, root, local string, except sample) error {
	files, folder, err := samplesAt(local)
	if err != nil {
		return err
	}
	if folder {
		if _, err := s.files.MkdirAll(ctx, &s.me, root, 0o755); err != nil {
			return err
		}
	}

	for _, f := range files {
		at := path.Join(root, f.name)
		if _, err := s.files.Resolve(ctx, at, false); err == nil || f.local == filepath.Clean(except.local) {
			continue
		}
		if _, err := s.put(ctx, at, f, fs.EventArrive); err != nil {
			return err
		}
	}
	return nil
}
